using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Memory;

namespace Hyperspace.Actors.Learning.Delivery.Retrieval;

/// <summary>A lesson, run or note that a search found. Exactly one of <paramref name="Entry"/> and <paramref name="Note"/> is set.</summary>
/// <param name="Entry">The lesson or run.</param>
/// <param name="Note">The note.</param>
/// <param name="Text">A lesson's text, or the matching passage of a run's input or of a note.</param>
public sealed record RecallHit(CatalogEntry? Entry, MemoryNote? Note, string Text)
{
    /// <summary>The ID of the item.</summary>
    public string Id => Entry?.Id ?? Note!.Id;

    /// <summary>The author's peer ID.</summary>
    public string Author => Entry?.Author ?? Note!.Author;

    /// <summary>The time at which the item was recorded, by the author's clock.</summary>
    public DateTimeOffset CreatedAt => Entry?.CreatedAt ?? Note!.At;

    /// <summary>The repository that the item comes from, or null if it is unknown.</summary>
    public string? Project => (Entry as LessonEntry)?.Lesson.Project ?? Note?.Project;

    /// <summary>How well the item matches, from 0 to 1. A match of at least 0.5 is significant by itself.</summary>
    public double Relevance => Significance / (1 + Significance);

    /// <summary>The number of near-duplicates that were merged into this item.</summary>
    public int Confirmations { get; init; }

    internal double Score { get; init; }

    internal double Significance { get; init; }

    /// <summary>Returns whether the item is known to come from a repository other than the given one.</summary>
    public bool IsFromOtherProject(RecallOptions options)
    {
        if (options.Project is null || Project is null)
        {
            return false;
        }

        return !ProjectScope.Matches(options.Project, Project) && !options.Scope.IsInProject(Project);
    }
}
