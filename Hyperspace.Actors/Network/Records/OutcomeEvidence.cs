using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The weighted outcomes that agents reported for a skill, as this peer judges them. The default value means that there are none.</summary>
/// <param name="Successes">The weight of the reports that it helped.</param>
/// <param name="Failures">The weight of the reports that it was wrong.</param>
/// <param name="WithheldReason">The reason that this peer's agents no longer receive the subject, or null if they do.</param>
public readonly record struct OutcomeEvidence(double Successes, double Failures, string? WithheldReason = null)
{
    // Each outcome discounts the earlier ones, so seven failures outweigh any number of old fixes.
    private const double Discount = 0.8;
    private const double FailuresPerSuccess = 3;

    // A withheld subject gets no new outcomes, so only time can give it another try.
    private const double HalfLifeDays = 60;

    // Three outcomes reach a person's full weight. A circle needs more than that, so no person can withhold a subject from others.
    private const double PersonWeight = 2;
    private const double CircleWeight = 3.5;

    private bool IsAgainst => Failures >= FailuresPerSuccess * Successes;

    /// <summary>Returns whether the counts of an audience apply to a subject: they are this peer's own, or come from one of the subject's audiences.</summary>
    public static bool Counts(Audience audience, IReadOnlyList<Audience> audiences) => audience.IsPrivate || audiences.Contains(audience);

    /// <summary>Weighs the outcomes of a subject. A person's linked devices count as one.</summary>
    /// <param name="histories">The subject's histories.</param>
    /// <param name="audiences">The subject's audiences.</param>
    /// <param name="directory">The user's circles.</param>
    /// <param name="self">This peer's ID.</param>
    /// <param name="today">The current UTC day.</param>
    /// <param name="isRestored">Whether an admin has restored the subject, so that only the user's own outcomes can withhold it.</param>
    public static OutcomeEvidence Weigh(
        IEnumerable<OutcomeHistory> histories,
        IReadOnlyList<Audience> audiences,
        IPeerDirectory directory,
        string self,
        DateOnly today,
        bool isRestored
    )
    {
        var people = histories.Where(history => Counts(history.Audience, audiences)).ToLookup(history => GetPerson(history.Reporter));
        var all = people.Select(devices => WeighPerson(devices, today).Cap()).ToList();
        var against = all.Where(person => person.IsAgainst).Sum(person => person.Failures);
        var inFavor = all.Where(person => !person.IsAgainst).Sum(person => person.Successes);
        var isOutweighed = against >= CircleWeight && against > inFavor;
        var own = people[GetPerson(self)];
        string? reason = null;
        if (WeighPerson(own, today) is { IsAgainst: true, Failures: >= PersonWeight })
        {
            reason = "the same failure kept following it for your agents";
        }
        else if (isOutweighed && !isRestored && own.Max(GetConfirmation) is null)
        {
            reason = "the same failure kept following it for several members";
        }

        return new(all.Sum(person => person.Successes), all.Sum(person => person.Failures), reason);

        string GetPerson(string peerId)
        {
            var perAudience = audiences.Select(audience => directory.GetPerson(peerId, audience));
            return perAudience.FirstOrDefault(person => person != peerId, peerId);
        }
    }

    private static OutcomeEvidence WeighPerson(IEnumerable<OutcomeHistory> devices, DateOnly today)
    {
        // A confirmation has cleared the earlier outcomes of its own device. Within a day, the devices' outcomes alternate.
        var confirmed = devices.Max(GetConfirmation);
        var newestFirst =
            from device in devices
            let isCleared = GetConfirmation(device) == confirmed
            from outcome in device.Latest.Where(latest => latest.Score is not null && (isCleared || latest.Day > confirmed)).Index()
            orderby outcome.Item.Day descending, outcome.Index, outcome.Item.Score
            select outcome.Item;

        var successes = 0.0;
        var failures = 0.0;
        foreach (var (rank, outcome) in newestFirst.Index())
        {
            // A date in the future counts as old, or its outcome would never fade.
            var ageInDays = Math.Abs(today.DayNumber - outcome.Day.DayNumber);
            var weight = Math.Pow(Discount, rank) / Math.Pow(2, ageInDays / HalfLifeDays);
            var score = outcome.Score!.Value;
            successes += weight * score;
            failures += weight * (1 - score);
        }

        return new OutcomeEvidence(successes, failures);
    }

    private static DateOnly? GetConfirmation(OutcomeHistory device) =>
        device.Days.Where(entry => entry.Result == OutcomeResult.Confirmed).Max(entry => (DateOnly?)entry.Day);

    private OutcomeEvidence Cap()
    {
        var excess = Math.Max(Successes, Failures) / PersonWeight;
        return excess > 1 ? new OutcomeEvidence(Successes / excess, Failures / excess) : this;
    }
}
