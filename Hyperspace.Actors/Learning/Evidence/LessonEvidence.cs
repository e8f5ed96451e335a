using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>Combines the observations of a lesson's audience. A person's linked devices count as one.</summary>
internal static class LessonEvidence
{
    // Another member's observations count as at most two actions.
    private const int PersonWeight = 2;
    private const int MinRepeats = 3;
    private const int RecentActions = 20;

    // A lesson that is overridden gets no new results, so only time can give it another try.
    private const int RetryDays = 30;

    /// <summary>Weighs the histories of a lesson.</summary>
    public static LessonEffect Weigh(LessonInfo lesson, IEnumerable<OutcomeHistory> histories, IPeerDirectory directory, string self, DateOnly today)
    {
        var audiences = lesson.GetAudiences();
        var byPerson = histories.Where(history => OutcomeEvidence.Counts(history.Audience, audiences)).GroupBy(history => GetPerson(history.Reporter));
        var people = byPerson.Select(devices => Summarize([.. devices], devices.Key == GetPerson(self), today)).ToList();
        var repeated = people.Sum(person => person.Weight * person.Repeated);
        return new()
        {
            Recurrences = people.Sum(person => person.Errors),
            Changed = people.Sum(person => person.Changed),
            Repeated = people.Sum(person => person.Repeated),
            IsOverridden = repeated >= MinRepeats && repeated > people.Sum(person => person.Weight * person.Changed),
        };

        string GetPerson(string peerId) => audiences.Select(audience => directory.GetPerson(peerId, audience)).FirstOrDefault(id => id != peerId, peerId);
    }

    private static Observer Summarize(List<OutcomeHistory> devices, bool isUser, DateOnly today)
    {
        var rates = devices.Select(device => device.Wire.Rates).OfType<ErrorRates>().ToList();
        var actions = devices
            .SelectMany(device => device.Wire.Latest)
            .Where(action => IsRecent(action.Day, today) && (OutcomeResult)action.Result is OutcomeResult.Changed or OutcomeResult.Repeated)
            .OrderBy(action => action.Day)
            .TakeLast(RecentActions)
            .ToList();
        var repeated = actions.Count(action => action.Result == (int)OutcomeResult.Repeated);
        return new Observer(isUser, Errors: rates.Sum(rate => rate.ErrorsBefore + rate.ErrorsAfter), Changed: actions.Count - repeated, repeated);
    }

    // A date far in the future counts as old, or it would never expire.
    private static bool IsRecent(int day, DateOnly today) => Math.Abs(today.DayNumber - day) < RetryDays;

    private sealed record Observer(bool IsUser, int Errors, int Changed, int Repeated)
    {
        // No member alone can switch off a trigger for the others.
        public double Weight => IsUser ? 1 : (double)PersonWeight / Math.Max(PersonWeight, Changed + Repeated);
    }
}
