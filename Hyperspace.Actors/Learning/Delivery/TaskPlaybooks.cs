using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The relation of a task's caller to the worker's peer.</summary>
public enum CallerRelation
{
    /// <summary>The worker's own peer.</summary>
    Self,

    /// <summary>A member of the circle that the caller's playbook names.</summary>
    Member,

    /// <summary>Any other peer.</summary>
    Outside,
}

/// <summary>The lessons of a task at its worker.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Lessons">The texts, each after its label.</param>
/// <param name="Caller">The caller's relation, or null if it sent no playbook.</param>
/// <param name="IsHeldOut">Whether the caller withholds the lessons from feedback.</param>
public sealed record AssignedLessons(string TaskType, IReadOnlyList<string> Lessons, CallerRelation? Caller, bool IsHeldOut)
{
    /// <summary>The start of each lesson of an outside caller.</summary>
    public const string OutsideLabel = "(from the caller) ";

    /// <summary>Whether the caller shares the worker's playbook, and therefore decides its holdout.</summary>
    public bool IsFromTeam => Caller is CallerRelation.Self or CallerRelation.Member;

    /// <summary>Returns the lessons that may be the caller's, without <see cref="OutsideLabel"/>.</summary>
    internal IEnumerable<string> ListCarried() =>
        IsFromTeam ? Lessons : Lessons.Where(text => text.StartsWith(OutsideLabel, StringComparison.Ordinal)).Select(text => text[OutsideLabel.Length..]);
}

/// <summary>
/// Decides which lessons leave with a task, and which ones its worker receives. They travel beside the parameters, so a lesson that changes
/// between retries changes neither the call's identity nor its stored result. This type is thread-safe.
/// </summary>
public sealed class TaskPlaybooks(ContextBuilder builder, LessonOutcomes outcomes, IPeerDirectory directory, SharedLog? shared = null) : ITaskPlaybooks
{
    /// <inheritdoc/>
    public async Task<CarriedLessons?> SelectAsync(StepDelivery step)
    {
        var isInAudience = directory.IsInAudience(step.WorkerPeer, step.Scope.Audience);
        if (!step.Scope.Allows(step.TaskType) || !(isInAudience || step.ShareLessons))
        {
            return null;
        }

        var served = step.Scope.OnBehalfOf is { } caller ? caller with { SharesLessons = step.ShareLessons } : null;
        var scope = directory.GetReaderScope(step.Scope.Audience).ForTenant(step.Scope.Tenant) with { OnBehalfOf = served };
        var reader = new LessonReader(scope) { AnswersTo = GetWidestAudience(step) };
        var conversation = Conversation.OfTask(step.ConversationId, step.Input);
        var (lessons, exposure) = await builder.BuildAsync(reader, new(step.TaskType, step.Input), conversation).ConfigureAwait(false);
        var sent = lessons.Take(TaskLessons.MaxCount).ToList();
        outcomes.RecordOpening(sent, scope);
        if (!isInAudience)
        {
            shared?.RecordLessons(step.WorkerPeer, step.TaskType, sent.Select(lesson => lesson.Lesson.Text));
        }

        var audience = isInAudience ? step.Scope.Audience : Audience.Public;
        return new(new TaskLessons(sent.ConvertAll(lesson => lesson.Text), audience) { IsHeldOut = exposure.IsHeldOut }, exposure);
    }

    /// <summary>Returns a task's lessons for its worker: those of this peer that the task's caller may read, and then the caller's.</summary>
    /// <param name="task">The task.</param>
    /// <param name="callers">The audience of the worker, which selects its playbook.</param>
    /// <param name="tenant">The tenant that serves the task, or null.</param>
    public async Task<AssignedLessons> AssignAsync(TaskAssigned task, Audience callers, string? tenant)
    {
        var relation = GetRelation(task);
        var isHeldOut = relation is not CallerRelation.Outside && task.Lessons is { IsHeldOut: true };
        var reader = new LessonReader(directory.GetReaderScope(callers).ForTenant(tenant) with { ReadsGeneralLessons = true, OnBehalfOf = task.OnBehalfOf });
        var built = await builder.BuildAsync(reader, new(task.TaskType, task.Message.Summary), conversation: null).ConfigureAwait(false);
        var own = built.Lessons.Where(lesson => !(isHeldOut && lesson.IsFromFeedback)).ToList();

        // The caller has counted the delivery of its lessons.
        var carried = task.Lessons?.Texts ?? [];
        outcomes.RecordOpening(own.FindAll(lesson => !carried.Any(lesson.IsRepeatedBy)), reader.Scope);
        var added = carried.Where(text => !own.Exists(lesson => lesson.IsRepeatedBy(text)));
        var labeled = relation == CallerRelation.Outside ? added.Select(Label) : added;
        return new(task.TaskType, [.. own.Select(lesson => lesson.Text), .. labeled], relation, isHeldOut);
    }

    // A second line would have no label.
    private static string Label(string text) => AssignedLessons.OutsideLabel + UntrustedText.ToLine(text, TaskLessons.MaxLength);

    // Returns the audience of the lessons that may leave. Private stands for all of the scope's lessons.
    private Audience GetWidestAudience(StepDelivery step)
    {
        var staysHere = directory.GetRelation(step.WorkerPeer) == PeerRelation.Self;
        if (staysHere || directory.Circles.Count == 0)
        {
            return Audience.Private;
        }

        return step.Scope.Audience.IsPrivate ? Audience.Public : step.Scope.Audience;
    }

    private CallerRelation? GetRelation(TaskAssigned task) =>
        task.Lessons switch
        {
            null => null,
            _ when directory.GetRelation(task.Caller) == PeerRelation.Self => CallerRelation.Self,
            { Audience: { IsPublic: false } circle } when directory.IsInAudience(task.Caller, circle) => CallerRelation.Member,
            _ => CallerRelation.Outside,
        };
}
