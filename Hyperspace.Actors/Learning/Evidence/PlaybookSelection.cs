using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>A lesson from feedback, as the selection sees it.</summary>
/// <param name="Id">The lesson's ID.</param>
/// <param name="Author">The person who wrote it.</param>
/// <param name="StatedMs">The time at which a reflection last stated it, in Unix milliseconds.</param>
/// <param name="Evidence">The circle's counts.</param>
internal sealed record Contender(string Id, string Author, long StatedMs, CheckEvidence Evidence)
{
    /// <summary>The IDs of the lessons that this lesson was written to replace.</summary>
    public IReadOnlyList<string> Replaces { get; init; } = [];

    /// <summary>The ID of the lesson that was edited to make this lesson, or null.</summary>
    public string? Rewords { get; init; }

    /// <summary>The IDs of the lessons whose counts this lesson keeps, because it only rewords them.</summary>
    public IReadOnlyList<string> EarlierWordings { get; init; } = [];

    /// <summary>The explanation that applies if the lesson is rejected.</summary>
    public string Rejection { get; init; } = PlaybookSelection.Rejected;

    /// <summary>The reason that only a person can activate the lesson, or null.</summary>
    public string? HeldReason { get; init; }

    /// <summary>Whether the lesson rests on end users' feedback or on outside text.</summary>
    public bool IsUntrusted { get; init; }

    /// <summary>Whether the lesson is held, and no person has decided on it.</summary>
    public bool IsPending => HeldReason is not null && !IsApproved && !IsRejected;

    /// <summary>Whether a person has activated the lesson.</summary>
    public bool IsApproved { get; init; }

    /// <summary>Whether a person has rejected the lesson. Its runs then mark the lessons that repeat it.</summary>
    public bool IsRejected { get; init; }

    /// <summary>Each lesson that this lesson is to replace, with the person who asks for that. A rejection leaves only the merged duplicates.</summary>
    public IEnumerable<(string Id, string Person)> Claims
    {
        get
        {
            var mergedDuplicates = Evidence.Checks.SelectMany(peer => peer.Check.Replaces, (peer, id) => (id, peer.Person));
            return IsRejected ? mergedDuplicates : mergedDuplicates.Concat(Replaces.Select(id => (id, Author)));
        }
    }
}

/// <summary>The stage that the counts give a lesson, and their sum.</summary>
internal sealed record Selection(LessonStage Stage, CheckCounts Counts)
{
    /// <summary>The ID of the lesson that replaces this lesson, or null.</summary>
    public string? ReplacedBy { get; init; }

    /// <inheritdoc cref="Contender.IsApproved"/>
    public bool IsApproved { get; init; }

    /// <inheritdoc cref="Contender.StatedMs"/>
    public long StatedMs { get; init; }
}

/// <summary>
/// Gives each of a playbook's lessons from feedback its stage. The result does not depend on the order of its input, so all members select the same
/// lessons from the same records.
/// </summary>
internal sealed class PlaybookSelection(IReadOnlyList<Contender> lessons)
{
    /// <summary>The explanation of a rejected lesson's stage.</summary>
    public const string Rejected = "a person rejected it";

    /// <summary>The reason for holding a lesson whose last run was erased.</summary>
    public const string ErasedReason = "it rests only on erased runs";

    /// <summary>The explanation of such a lesson's stage.</summary>
    public const string Erased = $"{ErasedReason}, so it awaits a person's approval";

    /// <summary>The explanation for a lesson that only unrated runs uphold. Counts cannot tell spot checks of a wrong lesson from rare exceptions.</summary>
    public const string Contradicted = "five corrections contradict it, so it awaits a person's approval";

    // The lessons that have no stage yet. While a lesson is placed, these are the older ones.
    private readonly Dictionary<string, Contender> _unplaced = lessons.ToDictionary(lesson => lesson.Id);

    // The people who ask to replace a lesson, by that lesson's ID.
    private readonly ILookup<string, string> _claimants = lessons.SelectMany(lesson => lesson.Claims).ToLookup(claim => claim.Id, claim => claim.Person);

    // The ID of each replaced lesson's replacement, by the replaced lesson's ID.
    private readonly Dictionary<string, string> _replacedBy = [];

    // The runs on which the rejected lessons rest. Each peer's first is left out, because that correction can also have taught an unrelated lesson.
    private readonly HashSet<(string Peer, long Run)> _rejectedRuns =
    [
        .. from lesson in lessons where lesson.IsRejected from peer in lesson.Evidence.Checks from run in peer.Check.Failed.Skip(1) select (peer.Peer, run),
    ];

    // A stage without a reason is active.
    private static LessonStage Active => default;

    /// <summary>Returns the stage of each lesson, by its ID. The newest is placed first and replaces only older ones, so no cycle can form.</summary>
    public static Dictionary<string, Selection> Select(IEnumerable<Contender> lessons)
    {
        var newestFirst = lessons.OrderByDescending(lesson => lesson.StatedMs).ThenBy(lesson => lesson.Id, StringComparer.Ordinal).ToList();
        var selection = new PlaybookSelection(newestFirst);
        var placed = new Dictionary<string, Selection>(newestFirst.Count);
        foreach (var lesson in newestFirst)
        {
            placed.Add(lesson.Id, selection.Place(lesson));
        }

        return placed;
    }

    /// <summary>
    /// Returns whether a lesson displaces the older lessons that it claims. A usable lesson still does after it was replaced or rejected, or became obsolete.
    /// A replacement that fails or is withdrawn gives way to the older lessons again.
    /// </summary>
    private static bool DisplacesOlder(Contender lesson, LessonStage stage)
    {
        var wasUsable = lesson.IsApproved || lesson.HeldReason is null;
        var hasEnded = stage.Has(StageReasons.Replaced | StageReasons.Rejected) || lesson.Evidence.IsObsolete;
        return stage.Kind == StageKind.Active || (wasUsable && hasEnded);
    }

    /// <summary>Gives a lesson its stage, and marks the older lessons that it replaces. All newer lessons must have been placed.</summary>
    private Selection Place(Contender lesson)
    {
        _unplaced.Remove(lesson.Id);
        var stage = Decide(lesson);
        var claimed = lesson.Claims.Select(claim => _unplaced.GetValueOrDefault(claim.Id)).OfType<Contender>().ToList();

        // A person's approval overrides every defense.
        var defended = lesson.IsApproved ? [] : claimed.FindAll(IsDefended);
        var hasSeveralSupporters = lesson.Evidence.Supporters.Count > 1;
        if (stage.Kind == StageKind.Active && !hasSeveralSupporters && defended is [var rival, ..])
        {
            stage = new(StageReasons.AwaitsCheck, $"it would replace lesson {rival.Id[..8]}, which a person or several other members' runs support");
        }

        if (DisplacesOlder(lesson, stage))
        {
            MarkReplaced(claimed.Except(defended), replacement: lesson);
        }

        // A person decides only on the latest wording. No agent receives either lesson, but untrusted text must not hide a reviewer's.
        if (lesson is { IsPending: true, Evidence.IsUnfounded: false })
        {
            var earlierWordings = claimed.Where(old => old.IsPending && (old.IsUntrusted || !lesson.IsUntrusted));
            MarkReplaced(earlierWordings, replacement: lesson);
        }

        return new(stage, lesson.Evidence.Counts)
        {
            ReplacedBy = _replacedBy.GetValueOrDefault(lesson.Id),
            IsApproved = lesson.IsApproved,
            StatedMs = lesson.StatedMs,
        };
    }

    // The first replacement stays, which is the newest.
    private void MarkReplaced(IEnumerable<Contender> older, Contender replacement)
    {
        foreach (var old in older)
        {
            _replacedBy.TryAdd(old.Id, replacement.Id);
        }
    }

    // The first row that applies decides.
    private LessonStage Decide(Contender lesson) =>
        lesson switch
        {
            { IsRejected: true } => new(StageReasons.Rejected, lesson.Rejection),
            _ when _replacedBy.ContainsKey(lesson.Id) => new(StageReasons.Replaced),
            { IsApproved: true } => Active,
            { Evidence.IsUnfounded: true } when lesson.Evidence.Checks.Any(peer => peer.Check.IsErased) => new(StageReasons.AwaitsPerson, Erased),
            { Evidence.IsUnfounded: true } => new(StageReasons.FailedCheck, "no correction supports it any more"),
            { Evidence.IsObsolete: true } => new(StageReasons.FailedCheck, "the agent or its convention has changed"),
            { HeldReason: { } reason } => new(StageReasons.AwaitsPerson, $"{reason}, so it awaits a person's approval"),
            _ when RepeatsRejected(lesson) => new(StageReasons.AwaitsPerson, "it shares its runs with a rejected lesson, so it awaits a person's approval"),
            { Evidence: { IsSupported: true, IsContradicted: true } } => new(StageReasons.AwaitsPerson, Contradicted),
            { Evidence.IsSupported: true } => Active,
            _ => new(StageReasons.AwaitsCheck, "it needs the support of most of its latest runs"),
        };

    /// <summary>Returns whether a supported lesson resists its replacement: a person approved it, or one claimant stands against several supporters.</summary>
    private bool IsDefended(Contender old)
    {
        var isStanding = old is { IsRejected: false, Evidence.IsSupported: true } && !_replacedBy.ContainsKey(old.Id);
        if (!isStanding)
        {
            return false;
        }

        if (old.IsApproved)
        {
            return true;
        }

        var claimants = _claimants[old.Id].ToHashSet();
        var otherSupporters = old.Evidence.Supporters.Except(claimants).Count();
        return claimants.Count < 2 && otherSupporters > 1;
    }

    /// <summary>Returns whether a lesson rests on the runs of a rejected one.</summary>
    private bool RepeatsRejected(Contender lesson)
    {
        // A witness is a person with a peer on which most of the lesson's runs also belong to rejected lessons.
        var witnesses = lesson.Evidence.Checks.Where(IsMostlyRejected).Select(peer => peer.Person).ToHashSet();
        if (witnesses.Count != 1)
        {
            return witnesses.Count > 1;
        }

        // A lone witness cannot outweigh several other supporters.
        var otherSupporters = lesson.Evidence.Supporters.Except(witnesses).Count();
        return otherSupporters < 2;

        bool IsMostlyRejected(PeerCheck peer) => 2 * peer.Check.Failed.Count(run => _rejectedRuns.Contains((peer.Peer, run))) > peer.Check.Failed.Count;
    }
}
