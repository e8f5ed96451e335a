using System.Security.Cryptography;
using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.Methods;

namespace Hyperspace.Host.Cli.Playbooks;

/// <summary>The properties of a lesson that its text does not show.</summary>
/// <param name="Advice">Whether the lesson is advice for any agent, instead of a convention of its task type.</param>
/// <param name="Tools">The IDs of the tools that the lesson is about, or null.</param>
/// <param name="Before">The lesson's triggers, or null if it has only those that its text states.</param>
internal sealed record LessonDetails(bool Advice = false, IReadOnlyList<string>? Tools = null, IReadOnlyList<LessonTrigger>? Before = null);

/// <summary>An item of a <see cref="LessonList"/>.</summary>
/// <param name="Text">The lesson, as one line.</param>
/// <param name="Details">The lesson's other properties.</param>
/// <param name="ExportedId">The <see cref="Id"/> that the item had when it was exported, or null if a person added it.</param>
internal sealed record ListedLesson(string Text, LessonDetails Details, string? ExportedId = null)
{
    private const int IdBytes = 5;

    /// <summary>A hash of the text and the triggers, which is the same on every peer and in every task type.</summary>
    public string Id => Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(new { Text, Details.Before })), 0, IdBytes);

    /// <summary>Returns the item that an export has for a lesson.</summary>
    public static ListedLesson From(Lesson lesson)
    {
        var stated = TriggerRules.ReadShorthand(lesson.Text).Select(TriggerRules.Describe);
        var areStated = (lesson.Before ?? []).Select(LessonResults.FromApi).Select(TriggerRules.Describe).SequenceEqual(stated);
        var tools = lesson.Tools.Count > 0 ? lesson.Tools : null;
        return new(lesson.Text, new(Advice: lesson.Check is null, tools, areStated ? null : lesson.Before));
    }

    /// <summary>Returns whether an export has a lesson. An import approves its text, so the lesson must await nobody's approval.</summary>
    public static bool IsExported(Lesson lesson) =>
        lesson is { Status: "active", Reason: not "awaits-review", HeldFor: null, Subscribed: not true, Origin: "person" or "agent" };
}
