using Hyperspace.Actors.Access;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Learning.Catalog;
using Hyperspace.Actors.Learning.Triggers;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Lists the lessons and notes that agents wrote after reading outside text. Approving one signs it again, with a person as its origin.</summary>
internal sealed class UnapprovedText(PeerActors actors, LessonInventory inventory, IPeerDirectory directory)
{
    /// <summary>Returns the items in the request's scope, each with a function that approves it and returns whether it waits for a member.</summary>
    public async Task<List<(Dto.PendingRecord Record, Func<Task<bool>> ApproveAsync)>> ListAsync(CancellationToken cancellationToken)
    {
        var lessons = await inventory.ListAsync(actors.Scope, taskType: null, cancellationToken);
        var notes = await actors.AskAsync<ActorKeys.Memory, MemoriesFound>(new MemoryCommands.List(Limit: int.MaxValue, IsUnapproved: true));
        return
        [
            .. from entry in lessons
            let lesson = entry.Lesson
            where (lesson.Origin >= TextOrigin.Web || lesson.HeldFor is not null) && lesson.ReplacedBy is null
            orderby lesson.Origin descending, lesson.LearntAt descending
            let text = string.Join(" | before ", lesson.Before.Select(TriggerRules.Describe).Prepend(lesson.Text))
                + (lesson.WithheldReason is { } reason ? $" | {reason}" : "")
            select Describe(lesson.Id, "lesson", text, lesson.Author, lesson.HeldFor ?? lesson.Audience, lesson.Origin, () => ApproveAsync(entry)),
            .. from note in notes.Notes
            where note.ReplacedBy is null
            let text = string.Join(" | ", note.Tags.Prepend(note.Content))
            select Describe(note.Id, "note", text, note.Author, note.HeldFor ?? note.Audience, note.Origin, () => ApproveAsync(note)),
        ];

        (Dto.PendingRecord, Func<Task<bool>>) Describe(
            string id,
            string kind,
            string text,
            string author,
            Audience to,
            TextOrigin origin,
            Func<Task<bool>> approve
        ) => (new(id, kind, text, author, directory.GetDisplayName(author), directory.GetAudienceName(to), OutsideText.GetName(origin)), approve);
    }

    private async Task<bool> ApproveAsync(LessonEntry lesson) =>
        (await actors.AskAsync<ActorKeys.Learning, BulletView>(new LessonCommands.Approve(lesson.TaskType, lesson.Id))).IsWaiting == true;

    private async Task<bool> ApproveAsync(MemoryNote note)
    {
        var copy = new MemoryCommands.Store(
            note.SessionId.Value,
            note.Content,
            note.HeldFor ?? note.Audience,
            note.Tags,
            note.ExpiresAt,
            note.Replaces,
            note.Project
        );
        var stored = await actors.AskAsync<ActorKeys.Memory, MemoryStored>(copy);
        await actors.AskAsync<ActorKeys.Memory, MemoriesForgotten>(new MemoryCommands.Forget(note.Id));
        return stored.ReplicaCount == 1;
    }
}
