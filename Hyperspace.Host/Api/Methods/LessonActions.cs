using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Lists the changes that a person can make to a lesson, and words their effects for every dialog. This type does no I/O.</summary>
internal sealed class LessonActions(LessonInfo lesson, LessonStanding standing, IPeerDirectory directory)
{
    private const string UndoneByRestore = "Restore undoes this.";
    private const string Irreversible = "This cannot be undone.";
    private const string Publication = "The chosen audience also receives the lesson. Deleting it retracts it, but a reader can keep a copy.";
    private const string OthersKeepIt = "Other peers keep it unchanged.";

    private bool IsRejected => lesson.Stage.Has(StageReasons.Rejected);

    private bool IsCurrent => lesson.ReplacedBy is null && !IsRejected;

    private bool IsOwn => standing.Erased.Count > 0;

    // Publishing would also approve a lesson that is out of use.
    private bool IsPublishable => IsOwn && lesson is { ListedStage.Kind: StageKind.Active, Audience.IsPublic: false };

    private string Readers => lesson.IsGenerated ? $"Agents of task type {lesson.TaskType}" : "Agents";

    /// <summary>Returns the action that brings back a lesson which a takedown has erased.</summary>
    public static Dto.LessonAction RestoreErased(string circle) =>
        new("restore", $"The lesson returns at every member of the circle {circle} once its author is online, unless the author has deleted it.");

    /// <summary>Returns an admin's decisions about a record that awaits review.</summary>
    public static Dto.LessonAction[] ForPending(string circle, bool isPaused) =>
        [
            new("approve", $"The agents of every member of the circle {circle} receive it{DescribePause(isPaused)}. Take down undoes this."),
            new("takedown", $"{DescribeErasure(circle)} To undo this, an admin passes its ID to 'hyperspace lessons restore'."),
        ];

    /// <summary>Returns the approval of a held text, which any person can give.</summary>
    public static Dto.LessonAction ApproveFor(string readers, Audience audience, IPeerDirectory directory, bool isPaused) =>
        new("approve", $"{readers} receive it {Locate(audience, directory)}{DescribePause(isPaused)}. To undo this, take it down or delete it.");

    /// <summary>Returns the available actions. A reversible action comes before the irreversible one with the same purpose.</summary>
    public List<Dto.LessonAction> List()
    {
        if (lesson.IsHidden)
        {
            return [new("restore", "The lesson returns to its earlier stage on this peer. No other peer is affected.")];
        }

        (string Name, string? Effect)[] actions =
        [
            ("approve", DescribeApproval()),
            ("restore", DescribeRestoration()),
            ("takedown", IsCurrent && (standing.Circle is null || standing.IsAdmin) ? $"{DescribeRejection()} {UndoneByRestore}" : null),
            ("publish", IsPublishable ? Publication : null),
            ("edit", IsCurrent ? DescribeEdit() : null),
            ("hide", DescribeHiding()),
            ("delete", IsOwn ? DescribeDeletion() : null),
        ];
        return [.. actions.Where(action => action.Effect is not null).Select(action => new Dto.LessonAction(action.Name, action.Effect!))];
    }

    /// <summary>Returns the effects of a reviewer's decisions.</summary>
    public Dto.DecisionEffects ForReviewer() => new(DescribeEdit(), $"{DescribeRejection()} Only the peer’s operator can restore it.");

    private static string DescribeErasure(string circle) => $"It is erased at every member of the circle {circle}. Its author keeps a private copy.";

    private static string DescribePause(bool isPaused) => isPaused ? ", but only after the playbook is resumed" : "";

    private static string Locate(Audience audience, IPeerDirectory directory) =>
        audience switch
        {
            { IsPublic: true } => "in public, where anyone can keep a copy",
            _ when directory.FindCircle(audience) is { } circle => $"at every member of the circle {circle.Name}",
            _ => "on this peer only",
        };

    private string Locate(IEnumerable<Audience> audiences) => string.Join(", and ", audiences.Select(audience => Locate(audience, directory)));

    private string? DescribeApproval()
    {
        if (!IsCurrent)
        {
            return null;
        }

        var isUnproven = lesson.Evidence.Check is not null && lesson.Stage.Reason is StageReasons.AwaitsCheck or StageReasons.FailedCheck;
        if (!isUnproven && !UnapprovedText.NeedsApproval(lesson))
        {
            return null;
        }

        // Another author's public lesson is approved as a private copy.
        var audience = lesson.HeldFor ?? (lesson.Audience.IsPublic && !IsOwn ? Audience.Private : lesson.Audience);
        return ApproveFor(Readers, audience, directory, standing.IsPaused).Effect;
    }

    private string? DescribeRestoration()
    {
        if (standing is { IsAdmin: true, Circle: { } circle } && (IsRejected || lesson.Stage.Has(StageReasons.Outvoted)))
        {
            return $"The lesson returns at every member of the circle {circle.Name}, and their votes no longer retire it. Take down undoes this.";
        }

        var isRestorable = IsRejected && !standing.IsTakenDown && (standing.IsRejectedHere || standing.Circle is null);
        return isRestorable ? "This peer’s rejection ends, and the lesson returns to its earlier stage here. No other peer is affected." : null;
    }

    private string DescribeRejection() =>
        standing switch
        {
            { Circle: { } circle, IsAdmin: true } => DescribeErasure(circle.Name) + (lesson.Audience.IsPublic ? " Its public copy stays." : ""),
            _ when lesson.Audience.IsPrivate => "This peer’s agents stop receiving it. It stays listed as retired.",
            _ => $"This peer’s agents stop receiving it. {OthersKeepIt}",
        } + DescribeOriginal();

    private string DescribeOriginal() =>
        standing switch
        {
            _ when lesson.Rewords is not null => " Its earlier wordings are retired with it, except one that an admin has restored.",
            { IsAdmin: true, HasSharedOriginal: true } => " The lesson that it corrects returns.",
            _ => "",
        };

    private string DescribeEdit()
    {
        var kind = lesson.IsGenerated ? $" It keeps its counts, and still reaches only task type {lesson.TaskType}." : " Its ratings and counts start again.";
        var isReleased = lesson.ListedStage.Kind != StageKind.Active || lesson.Origin >= TextOrigin.Web;
        var release = isReleased ? " Saving approves the lesson, so agents receive it." : "";
        var approval = standing.IsPaused ? " Agents do not receive it until the playbook is resumed." : release;
        var shared = standing.SharedWith.Concat(lesson.Audience.IsPublic ? [Audience.Public] : []).DefaultIfEmpty(lesson.Audience);
        if (standing is { IsRestored: true, IsAdmin: false, HasOtherAuthor: true })
        {
            return $"This text replaces the lesson on this peer. An admin restored the lesson, so your text replaces it {Locate(shared)} only after an admin "
                + $"approves it.{kind}{approval} To undo this, delete your version.";
        }

        var team = standing switch
        {
            { NeedsReview: true } => " An admin must approve it first.",
            { Circle: not null, IsAdmin: false, HasOtherAuthor: true } => " Other members keep the old text if their ratings favor it.",
            _ => "",
        };
        return $"This text replaces the lesson {Locate(shared)}.{kind}{approval}{team} To undo this, edit it again.";
    }

    // Take down already retires a private lesson reversibly.
    private string? DescribeHiding() =>
        IsOwn && (lesson.Audience.IsPrivate || !IsCurrent)
            ? null
            : $"The lesson is hidden on this peer only. {OthersKeepIt} You can restore it from the hidden lessons.";

    private string DescribeDeletion()
    {
        var shared = standing.Erased.Where(audience => !audience.IsPrivate).DefaultIfEmpty(Audience.Private);
        var others = standing.HasOtherAuthor ? " Another member also recorded it, and that copy is only hidden here." : "";
        var original = standing.CorrectsOtherAuthor ? " The other member’s lesson that it corrects returns." : "";
        return $"The lesson and your earlier versions of it are erased {Locate(shared)}.{others}{original} {Irreversible}";
    }
}
