using System.Text;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>The validation rules for runs that are recorded locally or received from another peer.</summary>
public static class TrajectoryRules
{
    /// <summary>The maximum number of steps in a run.</summary>
    public const int MaxSteps = 256;

    /// <summary>The maximum number of attempts that an author can report for a goal.</summary>
    public const int MaxTries = 1_000_000;

    /// <summary>The maximum length of a text field, in UTF-8 bytes.</summary>
    public const int MaxTextBytes = 16 * 1024;

    /// <summary>The maximum length of a step name or session id, in UTF-8 bytes.</summary>
    public const int MaxNameBytes = 256;

    /// <summary>The maximum length of a step kind, in UTF-8 bytes.</summary>
    public const int MaxKindBytes = 32;

    /// <summary>The maximum size of a run's envelope in bytes.</summary>
    public const int MaxEnvelopeBytes = 256 * 1024;

    /// <summary>The maximum size in bytes of a run's envelope from another peer. Authors truncate larger runs (see <see cref="CompactRecord"/>).</summary>
    public const int MaxSharedBytes = 16 * 1024;

    /// <summary>The maximum duration of a step.</summary>
    public static readonly TimeSpan MaxDuration = TimeSpan.FromDays(30);

    private const int IdBytes = 32;
    private const long MaxUnixMs = 253_402_300_799_999;

    /// <summary>
    /// Returns true if the string is a valid task type: 1 to 64 characters from <c>a–z 0–9 . _ -</c>, starting with a letter or digit and not containing
    /// <c>..</c>. The format is restricted because a task type is used as a topic name and an entity name.
    /// </summary>
    public static bool IsTaskType(string? taskType) => TaskTypes.IsTaskType(taskType);

    /// <summary>Returns true if the string has the format of a trajectory id: 64 lowercase hex digits.</summary>
    public static bool IsTrajectoryId(string? text) => text is { Length: 2 * IdBytes } && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Returns the refusal for a task type that fails <see cref="IsTaskType"/>.</summary>
    public static Refusal BadTaskType() => TaskTypes.CreateRefusal();

    /// <summary>Validates a run. Returns a refusal, or null if the run is valid.</summary>
    public static Refusal? Check(Trajectory run)
    {
        if (!IsTaskType(run.TaskType))
        {
            return BadTaskType();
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

        if (run.BodyHash.Length is not (0 or 32) || (run.BodyHash.Length == 0) != (run.BodyBytes == 0) || run.BodyBytes > MaxEnvelopeBytes)
        {
            return Invalid($"Invalid body reference: a truncated run needs a 32-byte SHA-256 hash and a body size of at most {MaxEnvelopeBytes} bytes.");
        }

        if (run.RecordedMs > MaxUnixMs)
        {
            return Invalid("The run's recording time is out of range.");
        }

        if (run.Repairs.Length is not (0 or IdBytes))
        {
            return Invalid("Invalid 'repairs': expected the trajectory id of the failed run.");
        }

        return run.Steps.Count > MaxSteps
            ? TooLarge($"The run has {run.Steps.Count} steps; the maximum is {MaxSteps}. Record only the relevant steps.")
            : TextOf("input", run.Input)
                ?? TextOf("output", run.Output)
                ?? CheckSession(run.SessionId)
                ?? run.Steps.Select(CheckStep).FirstOrDefault(r => r is not null);
    }

    /// <summary>Validates a session id. Returns a refusal, or null if the id is valid.</summary>
    public static Refusal? CheckSession(string? sessionId) => NameOf("sessionId", sessionId ?? "");

    /// <summary>Validates the size of an envelope. Returns a refusal, or null if the size is within the limit.</summary>
    public static Refusal? CheckSize(int envelopeBytes) =>
        envelopeBytes <= MaxEnvelopeBytes
            ? null
            : TooLarge($"The signed run is {envelopeBytes} bytes; the maximum is {MaxEnvelopeBytes}. Shorten the inputs and outputs.");

    private static Refusal? CheckStep(TrajectoryStep step, int index)
    {
        var at = $"steps[{index}].";
        if (step.Kind.Length == 0 || step.Name.Length == 0)
        {
            return Invalid($"{at}kind and {at}name must not be empty.");
        }

        if (step.CostMicro > Amount.MaxMicroUnits || (step.Currency.Length > 0 && !Currency.TryParse(step.Currency, out _)))
        {
            return new Refusal(
                ErrorCodes.InvalidAmount,
                $"Invalid {at}cost: expected at most {Amount.MaxMicroUnits} micro-units of a valid currency, such as USDC."
            );
        }

        return step.DurationUs > (ulong)MaxDuration.TotalMicroseconds
            ? Invalid($"{at}duration exceeds the maximum of {MaxDuration.TotalDays:0} days.")
            : Limit(at + "kind", step.Kind, MaxKindBytes)
                ?? NameOf(at + "name", step.Name)
                ?? TextOf(at + "thought", step.Thought)
                ?? TextOf(at + "input", step.Input)
                ?? TextOf(at + "output", step.Output)
                ?? TextOf(at + "error", step.Error);
    }

    private static Refusal? TextOf(string field, string text) => Limit(field, text, MaxTextBytes);

    private static Refusal? NameOf(string field, string text) => Limit(field, text, MaxNameBytes);

    private static Refusal? Limit(string field, string text, int max) =>
        text.Length > max || Encoding.UTF8.GetByteCount(text) > max ? TooLarge($"{field} exceeds the maximum of {max} bytes. Shorten the value.") : null;

    private static Refusal Invalid(string message) => new(ErrorCodes.InvalidParams, message);

    private static Refusal TooLarge(string message) => new(ErrorCodes.TooLarge, message);
}
