using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>The members' checks, holdout counts and decisions about each playbook. This type does no I/O and is not thread-safe.</summary>
/// <remarks>All keys are those of <see cref="PlaybookKey.ToOwner"/>.</remarks>
internal sealed class PlaybookRecords(IPeerDirectory directory)
{
    /// <summary>The envelope types of the records.</summary>
    public static readonly string[] Types = [EnvelopeTypes.LessonChecks, EnvelopeTypes.Holdout, EnvelopeTypes.PlaybookControl];

    // For each day: two groups, two kinds of raters and a few shares.
    private const int MaxHoldoutCounts = 32 * RunLogLimits.HistoryDays;

    private readonly Dictionary<string, PlaybookKey> _keys = [];
    private readonly Dictionary<PlaybookKey, List<Signed>> _records = [];

    /// <summary>The playbooks that have records.</summary>
    public IEnumerable<PlaybookKey> Keys => _records.Keys;

    /// <summary>Adds a verified record, and returns its playbook. Returns null for an invalid record.</summary>
    public PlaybookKey? Add(SignedEnvelope record)
    {
        Remove(record.Id);
        var (taskType, payload) = Parse(record);
        if (record.Audience.IsPublic || !TaskTypes.IsTaskType(taskType) || record.Slot != PlaybookSlots.Get(record.Type, taskType!))
        {
            return null;
        }

        var key = new PlaybookKey(taskType!, record.Audience).ToOwner();
        _keys[record.Id] = key;
        _records[key] = [.. _records.GetValueOrDefault(key, []), new Signed(record.Id, record.Author.ToString(), payload!)];
        return key;
    }

    /// <summary>Removes a record by its envelope's ID, and returns its playbook. Returns null if the record is unknown.</summary>
    public PlaybookKey? Remove(string id)
    {
        if (_keys.Remove(id, out var key) && _records[key].RemoveAll(record => record.Id == id) > 0 && _records[key].Count == 0)
        {
            _records.Remove(key);
        }

        return key;
    }

    /// <summary>Returns the checks of a playbook, by lesson ID.</summary>
    public ILookup<string, PeerCheck> GetChecks(PlaybookKey key)
    {
        var checks =
            from record in Get<LessonChecks>(key)
            from check in record.Payload.Checks
            select new PeerCheck(record.Author, GetPerson(record.Author, key), check);
        return checks.ToLookup(peer => peer.Check.LessonId);
    }

    /// <summary>Returns the decision about a playbook that applies.</summary>
    public PlaybookControl GetControl(PlaybookKey key) =>
        Get<PlaybookControl>(key).OrderBy(record => record.Payload.Revision).Select(record => record.Payload).LastOrDefault(new PlaybookControl());

    /// <summary>Compares a playbook's runs since it was last resumed.</summary>
    public HoldoutResult GetHoldout(PlaybookKey key)
    {
        var resumedMs = GetControl(key).ResumedMs;
        var current = Get<HoldoutCounts>(key).Where(record => record.Payload.ResumedMs == resumedMs);
        var people = current.GroupBy(record => GetPerson(record.Author, key));
        return HoldoutResult.Evaluate(people.Select(devices => devices.SelectMany(record => record.Payload.Counts)));
    }

    private static (string? TaskType, object? Payload) Parse(SignedEnvelope record) =>
        record.Type switch
        {
            EnvelopeTypes.LessonChecks when record.TryParse(LessonChecks.Parser) is { } checks && IsValid(checks) => (checks.TaskType, checks),
            EnvelopeTypes.Holdout when record.TryParse(HoldoutCounts.Parser) is { } holdout && IsValid(holdout) => (holdout.TaskType, holdout),
            EnvelopeTypes.PlaybookControl when record.TryParse(PlaybookControl.Parser) is { } control && IsValid(control) => (control.TaskType, control),
            _ => (null, null),
        };

    private static bool IsValid(LessonChecks record) =>
        record.Checks.Count <= CheckLimits.MaxCheckedLessons
        && record.Checks.DistinctBy(check => check.LessonId).Count() == record.Checks.Count
        && record.Checks.All(check =>
            check.Failed.Count + check.Accepted.Count <= CheckLimits.MaxChangedRuns && check.Seen.Count <= CheckLimits.MaxChangedRuns
        );

    private static bool IsValid(HoldoutCounts record) =>
        record.Counts.Count <= MaxHoldoutCounts
        && record.Counts.All(count => count is { Share: > 0 and < 1, Day: >= 0 } && count.Day <= DateOnly.MaxValue.DayNumber && count.Accepted <= count.Rated);

    private static bool IsValid(PlaybookControl record) =>
        record.FrozenMs >= 0 && record.FrozenMs <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds() && record.Revision < uint.MaxValue;

    private string GetPerson(string peer, PlaybookKey key) => directory.GetPerson(peer, Audience.ForCircle(key.Audience.Owner));

    // Sorted, so that ties do not depend on the order of arrival.
    private IEnumerable<(string Author, T Payload)> Get<T>(PlaybookKey key) =>
        _records
            .GetValueOrDefault(key, [])
            .Where(record => record.Payload is T)
            .OrderBy(record => record.Author, StringComparer.Ordinal)
            .Select(record => (record.Author, (T)record.Payload));

    private sealed record Signed(string Id, string Author, object Payload);
}
