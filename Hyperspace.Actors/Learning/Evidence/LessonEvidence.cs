using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>Combines the observations of a lesson's audience. A person's linked devices count as one.</summary>
internal sealed class LessonEvidence
{
    // One person's observations weigh as much as two ratings.
    private const int PersonWeight = 2;
    private const int MinRepeats = 3;
    private const int RecentActions = 20;

    // A lesson that is withheld or overridden gets no new results, so only time can give it another try.
    private const int RetryDays = 30;

    private readonly List<Observer> _people;
    private readonly LessonInfo _lesson;
    private readonly DateOnly _today;

    /// <summary>Weighs the histories of a lesson.</summary>
    public LessonEvidence(LessonInfo lesson, IEnumerable<OutcomeHistory> histories, IPeerDirectory directory, string self, DateOnly today)
    {
        var audiences = lesson.GetAudiences();
        var people = histories.Where(history => OutcomeEvidence.Counts(history, audiences)).GroupBy(history => GetPerson(history.Reporter));
        _lesson = lesson;
        _today = today;
        _people = [.. people.Select(devices => Summarize([.. devices], devices.Key == GetPerson(self)))];

        string GetPerson(string peerId) => audiences.Select(audience => directory.GetPerson(peerId, audience)).FirstOrDefault(id => id != peerId, peerId);
    }

    /// <summary>The weight of the evidence for the lesson. A changed action adds none, because agents also obey useless lessons.</summary>
    public double Support => PersonWeight * Gains;

    /// <summary>The weight of the evidence against the lesson.</summary>
    public double Doubt => (PersonWeight * Failures) + (IsOverridden ? 1 : 0);

    /// <summary>The sum of the observations.</summary>
    public LessonEffect Effect =>
        new()
        {
            Recurrences = _people.Sum(person => person.Errors),
            IsErrorRarer = Gains > Failures,
            ErrorPersists = Failures > Gains,
            Changed = _people.Sum(person => person.Changed),
            Repeated = _people.Sum(person => person.Repeated),
            IsOverridden = IsOverridden,
        };

    private int Gains => _people.Count(person => person.IsRarer && !person.Persists);

    private int Failures => _people.Count(person => person.Persists);

    private bool IsOverridden
    {
        get
        {
            var repeated = _people.Sum(person => person.Weight * person.Repeated);
            return repeated >= MinRepeats && repeated > _people.Sum(person => person.Weight * person.Changed);
        }
    }

    /// <summary>Returns the reason that this peer's agents no longer receive the lesson, or null if they do.</summary>
    /// <param name="isRestored">Whether an admin has restored the lesson, so that only the user's own sessions can withhold it.</param>
    public string? DescribeFailure(bool isRestored)
    {
        // Counts never switch off a person's own rule.
        var own = _people.Find(person => person.IsUser);
        if (own is { HasConfirmed: true } || _lesson is { Origin: TextOrigin.Person, Before.Count: > 0 })
        {
            return null;
        }

        if (own is { Persists: true })
        {
            return "your agents kept meeting its error after they had received it";
        }

        if (Failures > Math.Max(1, Gains) && !isRestored)
        {
            return "several members' agents kept meeting its error after they had received it";
        }

        return null;
    }

    private Observer Summarize(List<OutcomeHistory> devices, bool isUser)
    {
        var rates = devices.Select(device => device.Wire.Rates).OfType<ErrorRates>().ToList();
        var hasConfirmed = devices.Exists(device => device.Count(OutcomeResult.Confirmed) > 0);
        var actions = devices
            .SelectMany(device => device.Wire.Latest)
            .Where(action => IsRecent(action.Day) && (OutcomeResult)action.Result is OutcomeResult.Changed or OutcomeResult.Repeated)
            .OrderBy(action => action.Day)
            .TakeLast(RecentActions)
            .ToList();
        var repeated = actions.Count(action => action.Result == (int)OutcomeResult.Repeated);
        return new Observer(
            isUser,
            hasConfirmed,
            Errors: rates.Sum(rate => rate.ErrorsBefore + rate.ErrorsAfter),
            IsRarer: rates.Exists(rate => rate.IsRarer),
            Persists: !hasConfirmed && rates.Exists(rate => IsRecent(rate.PersistedDay)),
            Changed: actions.Count - repeated,
            repeated
        );
    }

    // A date far in the future counts as old, or it would never expire.
    private bool IsRecent(int day) => Math.Abs(_today.DayNumber - day) < RetryDays;

    private sealed record Observer(bool IsUser, bool HasConfirmed, int Errors, bool IsRarer, bool Persists, int Changed, int Repeated)
    {
        // No member alone can switch off a trigger for the others.
        public double Weight => IsUser ? 1 : (double)PersonWeight / Math.Max(PersonWeight, Changed + Repeated);
    }
}
