using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Identifies the runs and lessons that are compared with each other: those of one task type, for one circle or private scope.</summary>
public sealed record PlaybookKey(string TaskType, Audience Audience)
{
    /// <summary>Returns the key under which a circle's records are evaluated together with those that stay on this peer, such as a reader's.</summary>
    internal PlaybookKey ToOwner() => this with { Audience = Audience.PrivateTo(Audience.Owner) };
}

/// <summary>The judgement of a run.</summary>
/// <param name="IsAccepted">Whether the run was accepted. Otherwise it failed.</param>
/// <param name="IsReviewed">Whether the application's staff or checks judged it. Otherwise end users did.</param>
internal readonly record struct Verdict(bool IsAccepted, bool IsReviewed)
{
    /// <summary>The reward that decides nothing.</summary>
    public const double NeutralReward = 0.5;

    /// <summary>Returns whether a reward accepts its run, or null if it decides nothing. Lists, examples, lessons and counts all use this rule.</summary>
    public static bool? Accepts(double? reward) => reward is { } value && Math.Abs(value - NeutralReward) > 1e-9 ? value > NeutralReward : null;

    /// <summary>The verdict as a list names it: "disputed" if the reviewers disagree, and otherwise "accepted", "failed" or "unrated" by the reward.</summary>
    public static string Describe(double? reward, bool isDisputed) =>
        Accepts(reward) switch
        {
            _ when isDisputed => "disputed",
            true => "accepted",
            false => "failed",
            null => "unrated",
        };

    /// <summary>Returns the mean reward of the raters who decide, or null without feedback. Reviewers overrule end users.</summary>
    public static double? GetReward(IReadOnlyList<Feedback> feedback)
    {
        var isReviewed = feedback.Any(item => item.IsReviewer);
        var deciding = feedback.Where(item => item.IsReviewer == isReviewed).ToList();

        // The reward that came with the run has no time. A later rater has looked at the run again, and overrules it.
        return deciding.Where(item => item.TimeMs != 0 || deciding.Count == 1).Average(item => (double?)item.Reward);
    }

    /// <summary>Returns the verdict of a run's feedback, or null if it decides nothing.</summary>
    public static Verdict? From(IReadOnlyList<Feedback> feedback) =>
        Accepts(GetReward(feedback)) is { } isAccepted ? new Verdict(isAccepted, feedback.Any(item => item.IsReviewer)) : null;

    /// <summary>Adds feedback to a run's, in place of the same rater's earlier feedback. Returns null if the run has too many raters.</summary>
    public static List<Feedback>? Merge(IEnumerable<Feedback> known, IEnumerable<Feedback> added)
    {
        List<Feedback> latest = [];
        foreach (var item in added.Concat(known).OrderByDescending(item => item.TimeMs))
        {
            if (!latest.Exists(later => Replaces(later, item)))
            {
                latest.Add(item);
            }
        }

        // Each kind has its own limit, so that end users cannot keep a reviewer out.
        return latest.CountBy(item => (item.IsReviewer, item.Link.Length > 0)).Any(kind => kind.Value > RunLogLimits.MaxRaters) ? null : latest;
    }

    // A token chooses its raters' names, so it replaces only its tenant's feedback and the reward that came with the run.
    private static bool Replaces(Feedback later, Feedback earlier) =>
        (later.IsReviewer, later.Rater, later.Link) == (earlier.IsReviewer, earlier.Rater, earlier.Link)
        && (later.TaskTypes.Count == 0 || later.Link.Length > 0 || earlier.TimeMs == 0 || IsOwnedBy(earlier, later));

    private static bool IsOwnedBy(Feedback earlier, Feedback later) => earlier.TaskTypes.Count > 0 && earlier.TaskTypes.All(later.TaskTypes.Contains);
}

/// <summary>The queue in which a rated run awaits a reflection. The values are stored.</summary>
internal enum Reading
{
    Correction = 0,
    Done = 1,
    UserCorrection = 2,
    Failure = 3,
    Acceptance = 4,

    /// <summary>This peer has both a task's run and its worker's. People review the first, and reflections read the second.</summary>
    Paired = 5,

    /// <summary>A member has the run of the task's worker, and reads that instead.</summary>
    Forwarded = 6,
}

/// <summary>A run in the <see cref="IRunStore"/>, without its text.</summary>
/// <param name="Locator">The hash of the run's ID.</param>
/// <param name="Playbook">The playbook to which the run's lessons go.</param>
/// <param name="RecordedAt">The time at which the run was recorded.</param>
internal sealed record LoggedRun(string Locator, PlaybookKey Playbook, DateTimeOffset RecordedAt)
{
    /// <summary>The run's position in the log. Checks name the run by it.</summary>
    public long Number { get; init; }

    /// <summary>The model that served the run, or null if no adapter recorded it.</summary>
    public string? Model { get; init; }

    /// <summary>The agent token that recorded the run, or null.</summary>
    public string? TokenId { get; init; }

    /// <summary>A hash of the run's end user, or else of its conversation. Runs with one source count as one witness.</summary>
    public long Source { get; init; }

    /// <summary>Whether the run may hold the text of a stranger or of a web page. A worker learns that about its task only from the feedback.</summary>
    public bool HasOutsideText
    {
        get => field || Feedback.Any(item => item.HasOutsideText);
        init;
    }

    /// <summary>The probability with which the run's conversation was held out, or 0 if it is not part of the comparison.</summary>
    public double Share { get; init; }

    /// <summary>Whether the run received no lessons from feedback, for comparison.</summary>
    public bool IsHeldOut { get; init; }

    /// <summary>The feedback of each rater, newest first. The setter moves withdrawals to <see cref="AllFeedback"/>.</summary>
    public IReadOnlyList<Feedback> Feedback
    {
        get;
        init
        {
            AllFeedback = value;
            field = value.Any(item => item.IsWithdrawn) ? [.. value.Where(item => !item.IsWithdrawn)] : value;
        }
    } = [];

    /// <summary>The feedback with the withdrawals. They are stored and forwarded, so that the rating which each replaced cannot return.</summary>
    public IReadOnlyList<Feedback> AllFeedback { get; private init; } = [];

    /// <summary>Whether the run holds an end user's conversation. Such a run is never signed, and never an example.</summary>
    public bool IsConversation => Model is not null;

    /// <summary>Returns whether a scope has the run's audience and task type.</summary>
    public bool IsIn(ProjectScope scope) => scope.Includes(Playbook.Audience) && scope.Allows(Playbook.TaskType);

    /// <summary>Whether the feedback only stands for a crash. It counts in the holdout until the run is rated, and teaches nothing.</summary>
    public bool HasCrashed => IsConversation && Feedback is [{ TimeMs: 0 }, ..];

    /// <summary>The mean reward of the raters who decide, or null without feedback.</summary>
    public double? Reward => Runs.Verdict.GetReward(Feedback);

    /// <summary>The verdict, or null for an unrated run.</summary>
    public Verdict? Verdict => Runs.Verdict.From(Feedback);

    /// <summary>The time of the verdict, in Unix milliseconds. It increases with every verdict. 0 if the verdict teaches nothing.</summary>
    public long RatedMs { get; init; }

    /// <summary>The reason that a rated run awaits a reflection, or <see cref="Reading.Done"/>.</summary>
    public Reading Reading { get; init; }

    /// <summary>Whether the run is a task whose feedback teaches through its worker's run.</summary>
    public bool TeachesThroughWorker => !IsConversation && Reading is Reading.Paired or Reading.Forwarded;

    /// <summary>Whether reviewers rated the run. They overrule end users.</summary>
    public bool IsReviewed => Feedback.Any(item => item.IsReviewer);

    /// <summary>Whether one reviewer accepted the run and another failed it. The mean reward still decides what the run teaches.</summary>
    public bool IsDisputed => HasReview(isAccepted: true) && HasReview(isAccepted: false);

    /// <inheritdoc cref="Runs.Verdict.Describe"/>
    public string VerdictName => Runs.Verdict.Describe(Reward, IsDisputed);

    /// <summary>Whether no reviewer has rated the run since it was recorded.</summary>
    public bool AwaitsReview => !Feedback.Any(item => item is { IsReviewer: true, TimeMs: not 0 });

    /// <summary>Whether the application, such as a table that has replaced the answer, wants no review. A person's withdrawal has a rater or a link.</summary>
    public bool IsDismissed => AllFeedback.Any(item => item is { IsWithdrawn: true, IsReviewer: true, Link: "", Rater.IsEmpty: true });

    /// <summary>The corrections of the raters who decide.</summary>
    public IEnumerable<string> Corrections =>
        Feedback.Where(item => item.IsReviewer == IsReviewed && !string.IsNullOrWhiteSpace(item.Correction)).Select(item => item.Correction);

    /// <summary>Whether the run failed or was corrected, whatever its reward. Only such a run can found a lesson.</summary>
    public bool IsFaulted => Verdict is { IsAccepted: false } || Corrections.Any();

    private bool HasReview(bool isAccepted) =>
        Feedback.Any(item => item is { IsReviewer: true, TimeMs: not 0 } && Runs.Verdict.Accepts(item.Reward) == isAccepted);
}
