using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The number of outcomes with one result on one UTC day, and the tokens that they cost. The day comes from the reporter's clock.</summary>
public readonly record struct DailyOutcomes(DateOnly Day, OutcomeResult Result, long Count, long Tokens);

/// <summary>One peer's outcomes of one subject, for one audience. This type is immutable.</summary>
public sealed class OutcomeHistory
{
    private const int RetainedRatings = RecordLimits.MaxOccasions / 4;
    private const int MaxCount = 1_000_000;
    private const int MaxTotal = 2_000_000_000;
    private const double DecayPerOutcome = 0.95;
    private const double HalfLifeDays = 14;

    // One member's new outcome changes one history, but all histories of its subject are weighed again.
    private Weighing? _weighing;

    internal OutcomeHistory(string reporter, Audience audience, OutcomeCounts wire)
    {
        Reporter = reporter;
        Audience = audience;
        Wire = wire;
    }

    /// <summary>The ID of the peer that observed the outcomes.</summary>
    public string Reporter { get; }

    /// <summary>A circle, or private.</summary>
    public Audience Audience { get; }

    /// <inheritdoc cref="Outcome.Kind"/>
    public OutcomeKind Kind => (OutcomeKind)Wire.Kind;

    /// <inheritdoc cref="Outcome.Subject"/>
    public string Subject => Wire.Subject;

    /// <summary>The counts of the 90 days up to the latest outcome.</summary>
    public IEnumerable<DailyOutcomes> Days =>
        Wire.Counts.Select(c => new DailyOutcomes(DateOnly.FromDayNumber(c.Day), (OutcomeResult)c.Result, c.Times, c.Tokens));

    /// <summary>The scores of the latest successes, failures and occasions, from 0 to 1, newest first. An occasion that nobody judged has none.</summary>
    public IEnumerable<(DateOnly Day, double? Score)> Latest =>
        Wire.Latest.Reverse().Select(o => (DateOnly.FromDayNumber(o.Day), o.HasScore ? o.Score : (double?)null));

    /// <summary>The latest outcomes in which somebody judged an answer, newest first.</summary>
    public IEnumerable<(DateOnly Day, double? Score)> Judgements =>
        Wire.Latest.Reverse().Where(IsRating).Select(o => (DateOnly.FromDayNumber(o.Day), (double?)o.Score));

    /// <summary>The scores of the latest answers, null if unrated. It omits the older ratings, whose unrated neighbors are no longer stored.</summary>
    internal IEnumerable<double?> LatestAnswers =>
        Wire.Latest.TakeLast(RecordLimits.MaxOccasions - RetainedRatings).Where(o => !o.IsError).Select(o => o.HasScore ? o.Score : (double?)null);

    internal OutcomeCounts Wire { get; }

    internal string Slot => "outcomes/" + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{Wire.Kind} {Subject}")), 0, 16);

    /// <summary>Returns the number of outcomes that have a result.</summary>
    public int Count(OutcomeResult result) => Wire.Counts.Where(count => count.Result == (int)result).Sum(count => count.Times);

    /// <summary>Returns the weighted sum of the latest scores, and their total weight. Recent scores weigh more.</summary>
    internal (double Sum, double Weight) Weigh(DateOnly today, bool countsErrors)
    {
        var known = _weighing;
        if (known is null || (known.Day, known.CountsErrors) != (today, countsErrors))
        {
            var scores = (countsErrors ? Latest : Judgements).Index().Where(one => one.Item.Score is not null).ToList();
            var weights = scores.ConvertAll(one =>
                Math.Pow(DecayPerOutcome, one.Index) * Math.Pow(0.5, Math.Abs(today.DayNumber - one.Item.Day.DayNumber) / HalfLifeDays)
            );
            known = new(today, countsErrors, Sum: scores.Zip(weights, (one, weight) => one.Item.Score!.Value * weight).Sum(), weights.Sum());
            _weighing = known;
        }

        return (known.Sum, known.Weight);
    }

    /// <summary>Parses a verified record. Returns null if it is invalid. The slot is checked, so that an author has one history for each subject.</summary>
    internal static OutcomeHistory? Read(SignedEnvelope record)
    {
        var wire = record.TryParse(OutcomeCounts.Parser);
        if (wire is null || !IsWithinLimits(wire) || !IsValid(wire.Rates))
        {
            return null;
        }

        var history = new OutcomeHistory(record.Author.ToString(), record.Audience, wire);
        var mustBePrivate = IsLocal(history.Kind) || wire.Events.Count > 0;
        if (mustBePrivate && !record.Audience.IsPrivate)
        {
            return null;
        }

        return history.Slot == record.Slot ? history : null;
    }

    /// <summary>Returns the outcome that a new outcome of the same occasion would replace, or null.</summary>
    internal OutcomeCounts.Types.Occasion? FindEarlier(Outcome outcome)
    {
        var id = outcome.Occasion is null ? 0 : Fnv1a.Hash(outcome.Occasion);
        return Wire.Latest.FirstOrDefault(known => id != 0 && known.Id == id)
            ?? (
                outcome.Replaces is var (day, result, isPublic)
                    ? new()
                    {
                        Id = id,
                        Day = day.DayNumber,
                        Result = (int)result,
                        IsPublic = isPublic,
                    }
                    : null
            );
    }

    /// <summary>Returns the history with an outcome added.</summary>
    internal OutcomeHistory With(Outcome outcome, DateOnly today) => With(outcome, today, FindEarlier(outcome));

    /// <summary>Returns the history with an outcome in place of an earlier one. Returns the same history if that one takes precedence.</summary>
    internal OutcomeHistory With(Outcome outcome, DateOnly today, OutcomeCounts.Types.Occasion? earlier)
    {
        var day = today.DayNumber;
        var result = (int)outcome.Result;
        var counts = Wire.Counts.ToDictionary(c => (c.Day, c.Result));
        var latest = outcome.Result == OutcomeResult.Confirmed ? [] : Wire.Latest.ToList();
        if (ToOccasion(outcome, day) is { } occasion)
        {
            if (!MayRecord(outcome, earlier))
            {
                return this;
            }

            if (earlier is not null)
            {
                occasion.Id = earlier.Id;
                latest.Remove(earlier);
                Add((earlier.Day, earlier.Result), times: -1);
            }

            latest.Add(occasion);
        }

        Add((day, result), times: 1);
        var recent = counts.Keys.Select(key => key.Day).Where(known => known > day - RecordLimits.OutcomeDays);
        var days = recent.Distinct().Order().Take(RecordLimits.OutcomeDays);
        var next = new OutcomeCounts
        {
            Kind = Wire.Kind,
            Subject = Subject,
            Revision = Wire.Revision + 1,
            Events = { Wire.Events },
            Rates = Wire.Rates,
        };
        var retained = from known in days join count in counts.Values on known equals count.Day where count.Times > 0 select count;
        next.Counts.AddRange(retained);
        next.Latest.AddRange(Trim(latest));
        return new OutcomeHistory(Reporter, Audience, next);

        void Add((int Day, int Result) key, int times)
        {
            var count = counts.GetValueOrDefault(key)?.Clone() ?? new() { Day = key.Day, Result = key.Result };
            counts[key] = count;
            count.Times = (int)Math.Clamp((long)count.Times + times, 0, GetMaxTimes(Wire));
        }
    }

    /// <summary>Returns the history with other events.</summary>
    internal OutcomeHistory With(IEnumerable<ObservedEvent> events) => Revise(events, Wire.Rates);

    /// <summary>Returns the history with another number of sessions that met its lesson's error.</summary>
    internal OutcomeHistory WithRecurrences(int sessions)
    {
        var counted = Math.Min(sessions, RecordLimits.MaxObservedSessions);
        var rates = new ErrorRates { SessionsAfter = counted, ErrorsAfter = counted };
        return rates.Equals(Wire.Rates) ? this : Revise(Wire.Events, rates);
    }

    /// <summary>Returns the history with another size of its worker's window.</summary>
    internal OutcomeHistory WithWindow(int size) => new(Reporter, Audience, new OutcomeCounts(Wire) { Revision = Wire.Revision + 1, Window = size });

    /// <summary>Returns whether the histories of a kind stay on this peer.</summary>
    internal static bool IsLocal(OutcomeKind kind) => kind is OutcomeKind.Failure or OutcomeKind.Window;

    private OutcomeHistory Revise(IEnumerable<ObservedEvent> events, ErrorRates? rates)
    {
        var next = new OutcomeCounts
        {
            Kind = Wire.Kind,
            Subject = Subject,
            Revision = Wire.Revision + 1,
            Counts = { Wire.Counts },
            Latest = { Wire.Latest },
            Events = { events },
            Rates = rates,
        };
        return new OutcomeHistory(Reporter, Audience, next);
    }

    // A batch's unrated answers would otherwise displace the best worker's ratings, and a worse worker would then get the rest of the batch.
    private List<OutcomeCounts.Types.Occasion> Trim(List<OutcomeCounts.Types.Occasion> latest)
    {
        if (latest.Count > RecordLimits.MaxOccasions)
        {
            var keepsRatings = Kind == OutcomeKind.Worker && latest.Count(IsRating) <= RetainedRatings;
            latest.RemoveAt(keepsRatings ? latest.FindIndex(occasion => !IsRating(occasion)) : 0);
        }

        return latest;
    }

    private static bool IsRating(OutcomeCounts.Types.Occasion occasion) => occasion is { HasScore: true, IsError: false };

    /// <summary>Returns an outcome's entry among the latest ones, or null if the outcome is only counted.</summary>
    private static OutcomeCounts.Types.Occasion? ToOccasion(Outcome outcome, int day)
    {
        var isJudged =
            outcome.Score is not null || outcome.Result is OutcomeResult.Succeeded or OutcomeResult.Failed or OutcomeResult.Changed or OutcomeResult.Repeated;
        if (!isJudged && outcome.Occasion is null)
        {
            return null;
        }

        var occasion = new OutcomeCounts.Types.Occasion
        {
            Id = outcome.Occasion is null ? 0 : Fnv1a.Hash(outcome.Occasion),
            Day = day,
            Result = (int)outcome.Result,
            Precedence = outcome.Precedence,
            IsError = outcome.IsError,
            IsPublic = outcome.IsPublic,
        };
        if (isJudged)
        {
            var defaultScore = outcome.Result is OutcomeResult.Failed or OutcomeResult.Repeated ? 0 : 1;
            occasion.Score = (float)(outcome.Score ?? defaultScore);
        }

        return occasion;
    }

    // A use replaces a judgement only if it withdraws that judgement.
    private static bool MayRecord(Outcome outcome, OutcomeCounts.Types.Occasion? earlier) =>
        earlier is null || (outcome is not { Result: OutcomeResult.Used, Score: null, Replaces: null } && outcome.Precedence >= earlier.Precedence);

    private static bool IsWithinLimits(OutcomeCounts wire) =>
        wire is { Subject.Length: <= RecordLimits.MaxOutcomeSubjectLength, Latest.Count: <= RecordLimits.MaxOccasions }
        && wire.Counts.Count <= RecordLimits.OutcomeDays * Enum.GetValues<OutcomeResult>().Length
        && wire.Counts.All(count => IsDay(count.Day) && count is { Times: >= 0, Tokens: >= 0 and <= MaxTotal } && count.Times <= GetMaxTimes(wire))
        && wire.Latest.All(occasion => IsDay(occasion.Day) && occasion.Score is >= 0 and <= 1);

    private static bool IsValid(ErrorRates? rates) =>
        rates is null || (IsShare(rates.ErrorsBefore, rates.SessionsBefore) && IsShare(rates.ErrorsAfter, rates.SessionsAfter));

    private static bool IsShare(int errors, int sessions) => errors >= 0 && errors <= sessions && sessions <= RecordLimits.MaxObservedSessions;

    private static int GetMaxTimes(OutcomeCounts wire) => wire.Kind == (int)OutcomeKind.Conventions ? MaxTotal : MaxCount;

    private static bool IsDay(int day) => day >= 0 && day <= DateOnly.MaxValue.DayNumber;

    private sealed record Weighing(DateOnly Day, bool CountsErrors, double Sum, double Weight);
}
