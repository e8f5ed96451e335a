using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Network.Records;

/// <summary>A number of uses, and the tokens that they cost together.</summary>
internal readonly record struct Usage(long Times, long Tokens)
{
    public Usage Plus(Usage other) => new(Times + other.Times, Tokens + other.Tokens);
}

/// <summary>
/// The sums of a <see cref="UsageLog"/>. Each use is in exactly one place: this peer's draft, or a record. This type does no I/O and is not thread-safe.
/// </summary>
internal sealed class UsageState
{
    private readonly Dictionary<DraftDay, Dictionary<ulong, Usage>> _draft = [];
    private readonly Dictionary<string, StoredUsage> _records = [];
    private readonly Dictionary<PeerId, int> _countsByAuthor = [];
    private readonly Dictionary<(OutcomeKind Kind, Audience Audience), Dictionary<ulong, Usage>> _totals = [];
    private int _draftCounts;

    /// <summary>Whether the draft has counts.</summary>
    public bool HasDraft => _draftCounts > 0;

    /// <summary>Returns whether the draft must be published, because it holds another day or is large.</summary>
    public bool IsDraftDue(DateOnly today) => _draftCounts >= RecordLimits.DraftUsageCounts || _draft.Keys.Any(key => key.Day != today.DayNumber);

    /// <summary>Adds uses to the draft.</summary>
    public void Count(OutcomeKind kind, string subject, Audience audience, DateOnly day, Usage usage)
    {
        // Only a store that keeps failing lets the draft grow this far, and that failure is logged.
        if (_draftCounts >= RecordLimits.MaxDraftUsageCounts)
        {
            return;
        }

        ref var subjects = ref CollectionsMarshal.GetValueRefOrAddDefault(_draft, new(kind, audience, day.DayNumber), out _);
        subjects ??= [];
        ref var known = ref CollectionsMarshal.GetValueRefOrAddDefault(subjects, Hash(subject), out var exists);
        known = known.Plus(usage);
        _draftCounts += exists ? 0 : 1;
    }

    /// <summary>Returns the draft's counts.</summary>
    public UsageCounts GetDraft() => new() { Days = { _draft.Select(day => Write(day.Key, day.Value)) } };

    /// <summary>Empties the draft.</summary>
    public void ClearDraft()
    {
        _draft.Clear();
        _draftCounts = 0;
    }

    /// <summary>Adds a verified record, unless it is known or invalid, or its author has reached the limit.</summary>
    public void Add(SignedEnvelope record)
    {
        if (_records.ContainsKey(record.Id) || record.TryParse(UsageCounts.Parser) is not { } counts || !counts.Days.All(IsValid))
        {
            return;
        }

        var stored = new StoredUsage(record.Author, record.Audience, counts);
        if (_countsByAuthor.GetValueOrDefault(record.Author) + stored.Size <= RecordLimits.MaxUsageCountsPerAuthor)
        {
            _records.Add(record.Id, stored);
            ChangeTotals(stored, sign: 1);
        }
    }

    /// <summary>Removes a record by its ID, if it is present.</summary>
    public void Remove(string id)
    {
        if (_records.Remove(id, out var stored))
        {
            ChangeTotals(stored, sign: -1);
        }
    }

    /// <summary>Returns a subject's uses in the audiences that a predicate accepts.</summary>
    public Usage GetTotal(OutcomeKind kind, string subject, Func<Audience, bool> counts)
    {
        var hash = Hash(subject);
        var published = _totals.Where(total => total.Key.Kind == kind && counts(total.Key.Audience)).Select(total => total.Value);
        var drafted = _draft.Where(day => day.Key.Kind == kind && counts(day.Key.Audience)).Select(day => day.Value);
        return published.Concat(drafted).Aggregate(default(Usage), (sum, subjects) => sum.Plus(subjects.GetValueOrDefault(hash)));
    }

    /// <inheritdoc cref="UsageLog.GetDays"/>
    public IEnumerable<DailyOutcomes> GetDays(OutcomeKind kind, Func<Audience, bool> counts)
    {
        var published = _records.Values.Where(record => counts(record.Audience)).SelectMany(record => record.Counts.Days);
        var drafted = GetDraft().Days.Where(day => counts(new Audience(day.Audience)));
        return from day in published.Concat(drafted)
            where day.Kind == (int)kind
            select new DailyOutcomes(DateOnly.FromDayNumber(day.Day), OutcomeResult.Used, day.Times.Sum(times => times), day.Tokens.Sum(tokens => tokens));
    }

    private static ulong Hash(string subject) => BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(subject)));

    private static bool IsValid(UsageCounts.Types.DailyUsage day) =>
        Enum.IsDefined((OutcomeKind)day.Kind)
        && day.Day >= 0
        && day.Day <= DateOnly.MaxValue.DayNumber
        && day.Times.Count == day.Subjects.Count
        && day.Tokens.Count == day.Subjects.Count;

    private static IEnumerable<(ulong Subject, Usage Usage)> Read(UsageCounts.Types.DailyUsage day) =>
        day.Subjects.Zip(day.Times.Zip(day.Tokens, (times, tokens) => new Usage(times, tokens)));

    private static UsageCounts.Types.DailyUsage Write(DraftDay key, Dictionary<ulong, Usage> subjects) =>
        new()
        {
            Kind = (int)key.Kind,
            Day = key.Day,
            Audience = key.Audience.Value,
            Subjects = { subjects.Keys },
            Times = { subjects.Values.Select(usage => uint.CreateSaturating(usage.Times)) },
            Tokens = { subjects.Values.Select(usage => uint.CreateSaturating(usage.Tokens)) },
        };

    private void ChangeTotals(StoredUsage record, int sign)
    {
        _countsByAuthor[record.Author] = _countsByAuthor.GetValueOrDefault(record.Author) + (sign * record.Size);
        foreach (var day in record.Counts.Days)
        {
            ref var totals = ref CollectionsMarshal.GetValueRefOrAddDefault(_totals, ((OutcomeKind)day.Kind, record.Audience), out _);
            totals ??= [];
            foreach (var (subject, usage) in Read(day))
            {
                totals[subject] = totals.GetValueOrDefault(subject).Plus(new(sign * usage.Times, sign * usage.Tokens));
                if (totals[subject] == default)
                {
                    totals.Remove(subject);
                }
            }
        }
    }

    private readonly record struct DraftDay(OutcomeKind Kind, Audience Audience, int Day);

    private sealed record StoredUsage(PeerId Author, Audience Audience, UsageCounts Counts)
    {
        // An empty record or day takes memory too.
        public int Size => 1 + Counts.Days.Sum(day => 1 + day.Subjects.Count);
    }
}
