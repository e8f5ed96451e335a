using Google.Protobuf;
using Hyperspace.Actors.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Contexts;

/// <summary>
/// One peer's counts of how often an example run was shown to an agent and how often the agent then succeeded.
/// </summary>
/// <param name="TrajectoryId">The trajectory id of the exemplar.</param>
/// <param name="Author">The id of the peer whose runs were shown the exemplar.</param>
/// <param name="Retrieved">The number of times that the exemplar was shown to a run that has since finished.</param>
/// <param name="Succeeded">The number of those retrievals in which the run succeeded.</param>
internal sealed record ExemplarCreditRecord(string TrajectoryId, string Author, ulong Retrieved, ulong Succeeded)
{
    /// <summary>The maximum number of example runs whose success counts fit in one signed message.</summary>
    public const int MaxPerEnvelope = 32;

    /// <summary>The maximum envelope size in bytes.</summary>
    public const int MaxEnvelopeBytes = 4 * 1024;

    /// <summary>The maximum value of a counter.</summary>
    public const ulong MaxCount = 1_000_000;

    /// <summary>The maximum number of this peer's counters for one task type.</summary>
    public const int MaxLocal = 2_048;

    /// <summary>The maximum number of a trusted peer's public counters that are cached for one task type.</summary>
    public const int MaxCachedPerAuthor = 256;

    private const int IdBytes = 32;

    /// <summary>
    /// Reads from a verified message how often each example run led to success for the sender. Returns null and sets a refusal if the payload is not valid for
    /// the task type.
    /// </summary>
    public static IReadOnlyList<ExemplarCreditRecord>? Read(SignedEnvelope envelope, string taskType, out Refusal? refusal)
    {
        refusal = null;
        if (envelope.Bytes.Length > MaxEnvelopeBytes)
        {
            refusal = new Refusal(ErrorCodes.TooLarge, $"The exemplar credits (usage counts of example runs) exceed the maximum of {MaxEnvelopeBytes} bytes.");
            return null;
        }

        var credits = envelope.TryParse(ExemplarCredits.Parser) ?? new ExemplarCredits();

        var author = envelope.Author.ToString();
        if (envelope.Type != EnvelopeTypes.ExemplarCredits || credits.TaskType != taskType)
        {
            refusal = new Refusal(ErrorCodes.BadEnvelope, "Invalid gossip message: expected the usage counts of example runs for this topic.");
        }
        else if (credits.Credits.Count is 0 or > MaxPerEnvelope || !credits.Credits.All(IsValidCredit))
        {
            refusal = new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid exemplar credits (usage counts of example runs): expected 1 to {MaxPerEnvelope} entries. Each entry needs a 32-byte run id "
                    + $"and a retrieval count of 1 to {MaxCount}. An entry's success count must not exceed its retrieval count."
            );
        }

        return refusal is null
            ?
            [
                .. credits.Credits.Select(credit => new ExemplarCreditRecord(
                    Convert.ToHexStringLower(credit.TrajectoryId.Span),
                    author,
                    credit.Retrieved,
                    credit.Succeeded
                )),
            ]
            : null;
    }

    /// <summary>Creates the message payload for example runs' success counts.</summary>
    public static ExemplarCredits ToWire(string taskType, IEnumerable<KeyValuePair<string, ExemplarTally>> counters)
    {
        var credits = new ExemplarCredits { TaskType = taskType };
        credits.Credits.AddRange(
            counters.Select(counter => new ExemplarCredit
            {
                TrajectoryId = ByteString.CopyFrom(Convert.FromHexString(counter.Key)),
                Retrieved = counter.Value.Retrieved,
                Succeeded = counter.Value.Succeeded,
            })
        );
        return credits;
    }

    private static bool IsValidCredit(ExemplarCredit credit) =>
        credit.TrajectoryId.Length == IdBytes && credit.Retrieved is > 0 and <= MaxCount && credit.Succeeded <= credit.Retrieved;
}

/// <summary>Counts how often an example run was shown to an agent, and how often the agent then succeeded.</summary>
/// <param name="Retrieved">The number of times that the exemplar was shown to a run that has since finished.</param>
/// <param name="Succeeded">The number of those retrievals in which the run succeeded.</param>
internal readonly record struct ExemplarTally(ulong Retrieved, ulong Succeeded)
{
    /// <summary>
    /// Returns the updated counts after a run finishes. <paramref name="times"/> is the number of times that the example was shown during that run.
    /// </summary>
    public ExemplarTally Add(ulong times, bool success)
    {
        var added = Math.Min(times, ExemplarCreditRecord.MaxCount - Retrieved);
        return new ExemplarTally(Retrieved + added, Succeeded + (success ? added : 0));
    }
}
