using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Lists the lessons and notes that agents wrote after reading outside text. Approving one signs it again, with a person as its origin.</summary>
internal sealed class UnapprovedText(PeerActors actors, LessonInventory inventory, LessonControls controls, IPeerDirectory directory)
{
    /// <summary>Returns the items in the request's scope, each with a function that approves it and returns whether it waits for a member.</summary>
    public async Task<List<(Dto.PendingRecord Record, Func<Task<bool>> ApproveAsync)>> ListAsync(bool includesCandidates, CancellationToken cancellationToken)
    {
        var lessons = await inventory.ListApprovableAsync(actors.Scope, cancellationToken);
        var notes = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(new MemoryCommands.List(Limit: int.MaxValue, IsUnapproved: true));

        var items = new List<(Dto.PendingRecord Record, Func<Task<bool>> ApproveAsync)>();
        var held = lessons.Where(entry =>
            NeedsApproval(entry.Lesson) || (includesCandidates && entry.Lesson is { Evidence.Check: not null, IsDelivered: false })
        );
        foreach (var entry in held.OrderByDescending(entry => entry.Lesson.Origin).ThenByDescending(entry => entry.Lesson.LearntAt))
        {
            items.Add((Describe(entry.Lesson), () => ApproveAsync(entry)));
        }

        foreach (var note in notes.Notes)
        {
            items.Add((Describe(note), () => ApproveAsync(note)));
        }

        return items;
    }

    /// <summary>Returns whether a lesson waits for any person's approval.</summary>
    public static bool NeedsApproval(LessonInfo lesson) =>
        (lesson.Origin >= TextOrigin.Web || lesson.HeldFor is not null || lesson.Stage.Reason == StageReasons.AwaitsPerson)
        && !lesson.Stage.Has(StageReasons.Rejected)
        && lesson.ReplacedBy is null;

    private Dto.PendingRecord Describe(LessonInfo lesson)
    {
        var text = string.Join(" | before ", lesson.Before.Select(TriggerRules.Describe).Prepend(lesson.Text));
        if (lesson.Stage.Explanation is { } reason)
        {
            text += $" | {reason}";
        }

        if (lesson.Evidence.Check is { Peers: > 0 } check)
        {
            text += $" | recent runs: {check.For} for, {check.Against} against";
        }

        return Describe(lesson.Id, "lesson", text, lesson.Author, lesson.HeldFor ?? lesson.Audience, lesson.Origin, controls.IsPaused(lesson, actors.Scope));
    }

    private Dto.PendingRecord Describe(MemoryNote note)
    {
        var text = string.Join(" | ", note.Tags.Prepend(note.Content).Concat(note.Key is null ? [] : [$"key: {note.Key}"]));
        return Describe(note.Id, "note", text, note.Author, note.HeldFor ?? note.Audience, note.Origin);
    }

    private Dto.PendingRecord Describe(string id, string kind, string text, string author, Audience to, TextOrigin origin, bool isPaused = false) =>
        new(id, kind, text, author, directory.GetDisplayName(author), directory.GetAudienceName(to), OutsideText.GetName(origin))
        {
            Actions = [LessonActions.ApproveFor("Agents", to, directory, isPaused)],
        };

    private async Task<bool> ApproveAsync(LessonEntry lesson)
    {
        var approved = await actors.AskAsync<ActorKeys.Learning, LessonInfo>(new LessonCommands.Approve(lesson.TaskType, lesson.Id));
        return approved.IsWaiting is true;
    }

    private async Task<bool> ApproveAsync(MemoryNote note)
    {
        var copy = new MemoryCommands.Store(
            note.SessionId.Value,
            note.Content,
            note.HeldFor ?? note.Audience,
            note.Tags,
            note.ExpiresAt,
            Replaces: note.Id,
            note.Project
        );
        var stored = await actors.AskAsync<ActorKeys.Memory, MemoryStored>(copy);
        return stored is { ReplicaCount: 1, DuplicateAudience: null };
    }
}
