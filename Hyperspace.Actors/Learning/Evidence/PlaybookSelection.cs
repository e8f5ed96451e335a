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
    public IEnumerable<(string Id, string Person)> Claims =>
        Evidence.Checks.SelectMany(peer => peer.Check.Replaces, (peer, id) => (id, peer.Person)).Concat(IsRejected ? [] : Replaces.Select(id => (id, Author)));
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
/// Gives each of a playbook's lessons from feedback its stage (ADR-0097). The result does not depend on the order of its input, so all members select the same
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

    private readonly Dictionary<string, Contender> _unplaced = lessons.ToDictionary(lesson => lesson.Id);
    private readonly ILookup<string, string> _claimants = lessons.SelectMany(lesson => lesson.Claims).ToLookup(claim => claim.Id, claim => claim.Person);
    private readonly Dictionary<string, string> _replacedBy = [];

    // A rejected lesson's first correction can also have taught an unrelated lesson.
    private readonly HashSet<(string Peer, long Run)> _rejectedRuns =
    [
        .. from lesson in lessons where lesson.IsRejected from peer in lesson.Evidence.Checks from run in peer.Check.Failed.Skip(1) select (peer.Peer, run),
    ];

    /// <summary>Returns the stage of each lesson, by its ID. The newest is placed first and replaces only older ones, so no cycle can form.</summary>
    public static Dictionary<string, Selection> Select(IEnumerable<Contender> lessons)
    {
        var newestFirst = lessons.OrderByDescending(lesson => lesson.StatedMs).ThenBy(lesson => lesson.Id, StringComparer.Ordinal).ToList();
        return newestFirst.ToDictionary(lesson => lesson.Id, new PlaybookSelection(newestFirst).Place);
    }

    private Selection Place(Contender lesson)
    {
        _unplaced.Remove(lesson.Id);
        var stage = Decide(lesson);
        var older = lesson.Claims.Select(claim => _unplaced.GetValueOrDefault(claim.Id)).OfType<Contender>().ToList();
        var defended = older.FindAll(old => !lesson.IsApproved && IsDefended(old));
        if (stage.Kind == StageKind.Active && lesson.Evidence.Supporters.Count < 2 && defended is [var rival, ..])
        {
            stage = new(StageReasons.AwaitsCheck, $"it would replace lesson {rival.Id[..8]}, which a person or several other members' runs support");
        }

        // A replacement that fails or is withdrawn gives way to the older lessons again.
        var wasUsable = lesson.IsApproved || lesson.HeldReason is null;
        if (stage.Kind == StageKind.Active || (wasUsable && (stage.Has(StageReasons.Replaced | StageReasons.Rejected) || lesson.Evidence.IsObsolete)))
        {
            older.Except(defended).ToList().ForEach(old => _replacedBy.TryAdd(old.Id, lesson.Id));
        }

        // A person decides only on the latest wording. No agent receives either lesson, but untrusted text must not hide a reviewer's.
        if (lesson is { IsPending: true, Evidence.IsUnfounded: false })
        {
            older.FindAll(old => old.IsPending && (old.IsUntrusted || !lesson.IsUntrusted)).ForEach(old => _replacedBy.TryAdd(old.Id, lesson.Id));
        }

        return new(stage, lesson.Evidence.Counts)
        {
            ReplacedBy = _replacedBy.GetValueOrDefault(lesson.Id),
            IsApproved = lesson.IsApproved,
            StatedMs = lesson.StatedMs,
        };
    }

    // The first row that applies decides.
    private LessonStage Decide(Contender lesson) =>
        lesson switch
        {
            { IsRejected: true } => new(StageReasons.Rejected, lesson.Rejection),
            _ when _replacedBy.ContainsKey(lesson.Id) => new(StageReasons.Replaced),
            { IsApproved: true } => default,
            { Evidence.IsUnfounded: true } when lesson.Evidence.Checks.Any(peer => peer.Check.IsErased) => new(StageReasons.AwaitsPerson, Erased),
            { Evidence.IsUnfounded: true } => new(StageReasons.FailedCheck, "no correction supports it any more"),
            { Evidence.IsObsolete: true } => new(StageReasons.FailedCheck, "the agent or its convention has changed"),
            { HeldReason: { } reason } => new(StageReasons.AwaitsPerson, $"{reason}, so it awaits a person's approval"),
            _ when RepeatsRejected(lesson) => new(StageReasons.AwaitsPerson, "it shares its runs with a rejected lesson, so it awaits a person's approval"),
            { Evidence: { IsSupported: true, IsContradicted: true } } => new(StageReasons.AwaitsPerson, Contradicted),
            { Evidence.IsSupported: true } => default,
            _ => new(StageReasons.AwaitsCheck, "it needs the support of most of its latest runs"),
        };

    private bool IsDefended(Contender old) =>
        old is { IsRejected: false, Evidence.IsSupported: true }
        && !_replacedBy.ContainsKey(old.Id)
        && (old.IsApproved || (_claimants[old.Id].Distinct().Count() < 2 && old.Evidence.Supporters.Except(_claimants[old.Id]).Count() > 1));

    private bool RepeatsRejected(Contender lesson)
    {
        var witnesses = lesson.Evidence.Checks.Where(IsMostlyRejected).Select(peer => peer.Person).ToHashSet();
        return witnesses.Count > 1 || (witnesses.Count == 1 && lesson.Evidence.Supporters.Except(witnesses).Count() < 2);

        bool IsMostlyRejected(PeerCheck peer) => 2 * peer.Check.Failed.Count(run => _rejectedRuns.Contains((peer.Peer, run))) > peer.Check.Failed.Count;
    }
}
