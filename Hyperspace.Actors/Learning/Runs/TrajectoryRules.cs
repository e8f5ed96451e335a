using System.Text;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The validation rules for runs that are recorded locally or received from another peer.</summary>
public static class TrajectoryRules
{
    /// <summary>The maximum number of steps in a run.</summary>
    public const int MaxSteps = 256;

    /// <summary>The maximum number of attempts that an author can report for the same task input.</summary>
    public const int MaxTries = 1_000_000;

    /// <summary>The maximum length of a text field, in UTF-8 bytes.</summary>
    public const int MaxTextBytes = 16 * 1024;

    /// <summary>The maximum length of a step name or session id, in UTF-8 bytes.</summary>
    public const int MaxNameBytes = 256;

    /// <summary>The maximum length of a step kind, in UTF-8 bytes.</summary>
    public const int MaxKindBytes = 32;

    /// <summary>The maximum size of a run's envelope in bytes.</summary>
    public const int MaxEnvelopeBytes = 256 * 1024;

    /// <summary>
    /// The maximum size, in bytes, of a signed run that is accepted from another peer. Authors truncate larger runs before sharing them.
    /// </summary>
    public const int MaxSharedEnvelopeBytes = 16 * 1024;

    /// <summary>The maximum duration of a step.</summary>
    public static readonly TimeSpan MaxStepDuration = TimeSpan.FromDays(30);

    private const int IdBytes = 32;
    private const int HashBytes = 32;
    private const long MaxUnixMs = 253_402_300_799_999;

    /// <summary>
    /// Returns true if the string is a valid task type. A task type has 1 to 64 characters from <c>a–z 0–9 . _ -</c>, starts with a letter or digit, and does
    /// not contain <c>..</c>. The format is restricted because a task type is used as a topic name and an entity name.
    /// </summary>
    public static bool IsTaskType(string? taskType) => TaskTypes.IsTaskType(taskType);

    /// <summary>Returns true if the string has the format of a trajectory id: 64 lowercase hex digits.</summary>
    public static bool IsTrajectoryId(string? text) => text is { Length: 2 * IdBytes } && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Returns the refusal for a task type that fails <see cref="IsTaskType"/>.</summary>
    public static Refusal InvalidTaskType() => TaskTypes.CreateRefusal();

    /// <summary>Validates a run. Returns a refusal, or null if the run is valid.</summary>
    public static Refusal? Validate(Trajectory run)
    {
        if (!IsTaskType(run.TaskType))
        {
            return InvalidTaskType();
        }

        // The negated form also rejects NaN.
        if (!(run.Reward >= 0 && run.Reward <= 1))
        {
            return Invalid("The reward must be a number from 0 to 1.");
        }

        if (run.Tries > MaxTries || run.Successes > run.Tries)
        {
            return Invalid($"Invalid attempt counts: expected at most {MaxTries} tries and no more successes than tries.");
        }

        if (!HasValidBodyReference(run))
        {
            return Invalid(
                $"Invalid hash or size: a truncated run must include the 32-byte SHA-256 hash and the size of the full run. "
                    + $"The size must be at most {MaxEnvelopeBytes} bytes."
            );
        }

        if (run.RecordedMs > MaxUnixMs)
        {
            return Invalid("The run's recording time is out of range.");
        }

        if (run.Repairs.Length is not (0 or IdBytes))
        {
            return Invalid("Invalid 'repairs': expected the ID of the failed run.");
        }

        if (run.Retracts.Length is not (0 or IdBytes))
        {
            return Invalid("Invalid retraction: expected the ID of the retracted run.");
        }

        if (run.Steps.Count > MaxSteps)
        {
            return TooLarge($"The run has {run.Steps.Count} steps; the maximum is {MaxSteps}. Record only the relevant steps.");
        }

        return ValidateText("input", run.Input)
            ?? ValidateText("output", run.Output)
            ?? ValidateSessionId(run.SessionId)
            ?? run.Steps.Select(ValidateStep).FirstOrDefault(r => r is not null);
    }

    /// <summary>Validates a session id. Returns a refusal, or null if the id is valid.</summary>
    public static Refusal? ValidateSessionId(string? sessionId) => ValidateName("sessionId", sessionId ?? "");

    /// <summary>Validates the size of an envelope. Returns a refusal, or null if the size is within the limit.</summary>
    public static Refusal? ValidateSize(int envelopeBytes) =>
        envelopeBytes <= MaxEnvelopeBytes
            ? null
            : TooLarge($"The signed run is {envelopeBytes} bytes; the maximum is {MaxEnvelopeBytes}. Shorten the inputs and outputs.");

    private static bool HasValidBodyReference(Trajectory run)
    {
        if (run.BodyHash.IsEmpty)
        {
            return run.BodyBytes == 0;
        }

        return run.BodyHash.Length == HashBytes && run.BodyBytes is not 0 and <= MaxEnvelopeBytes;
    }

    private static Refusal? ValidateStep(TrajectoryStep step, int index)
    {
        var prefix = $"steps[{index}].";
        if (step.Kind.Length == 0 || step.Name.Length == 0)
        {
            return Invalid($"{prefix}kind and {prefix}name must not be empty.");
        }

        if (step.CostMicro > Amount.MaxMicroUnits || (step.Currency.Length > 0 && !Currency.TryParse(step.Currency, out _)))
        {
            return new Refusal(
                ErrorCodes.InvalidAmount,
                $"Invalid {prefix}cost: expected at most {Amount.MaxMicroUnits} micro-units of a valid currency, such as USDC."
            );
        }

        if (step.DurationUs > (ulong)MaxStepDuration.TotalMicroseconds)
        {
            return Invalid($"{prefix}duration exceeds the maximum of {MaxStepDuration.TotalDays:0} days.");
        }

        return ValidateLength(prefix + "kind", step.Kind, MaxKindBytes)
            ?? ValidateName(prefix + "name", step.Name)
            ?? ValidateText(prefix + "thought", step.Thought)
            ?? ValidateText(prefix + "input", step.Input)
            ?? ValidateText(prefix + "output", step.Output)
            ?? ValidateText(prefix + "error", step.Error);
    }

    private static Refusal? ValidateText(string field, string text) => ValidateLength(field, text, MaxTextBytes);

    private static Refusal? ValidateName(string field, string text) => ValidateLength(field, text, MaxNameBytes);

    private static Refusal? ValidateLength(string field, string text, int max) =>
        text.Length > max || Encoding.UTF8.GetByteCount(text) > max ? TooLarge($"{field} exceeds the maximum of {max} bytes. Shorten the value.") : null;

    private static Refusal Invalid(string message) => new(ErrorCodes.InvalidParams, message);

    private static Refusal TooLarge(string message) => new(ErrorCodes.TooLarge, message);
}
