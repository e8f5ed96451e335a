using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Catalog;

/// <summary>A lesson or an example run in the <see cref="LessonCatalog"/>.</summary>
/// <param name="Id">The bullet ID or trajectory ID.</param>
/// <param name="TaskType">The task type under which the entry is stored.</param>
/// <param name="Text">The searchable text: a lesson's text, or a run's input.</param>
/// <param name="Author">The author's peer ID.</param>
/// <param name="Audience">The peers that may see the entry.</param>
/// <param name="CreatedAt">The time at which the entry was signed, by the author's clock.</param>
public abstract record CatalogEntry(string Id, string TaskType, string Text, string Author, Audience Audience, DateTimeOffset CreatedAt);

/// <summary>A lesson in the <see cref="LessonCatalog"/>.</summary>
public sealed record LessonEntry(string TaskType, BulletView Lesson)
    : CatalogEntry(Lesson.Id, TaskType, Lesson.Text, Lesson.Author, Lesson.Audience, Lesson.LearntAt ?? DateTimeOffset.UnixEpoch);

/// <summary>A successful run in the <see cref="LessonCatalog"/>. The run's steps stay on disk.</summary>
public sealed record RunEntry(string Id, string TaskType, string Text, string Author, Audience Audience, DateTimeOffset CreatedAt, double Reward)
    : CatalogEntry(Id, TaskType, Text, Author, Audience, CreatedAt);
