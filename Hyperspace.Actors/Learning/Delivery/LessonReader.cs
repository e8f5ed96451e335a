using System.Runtime.CompilerServices;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The agent or program that receives lessons.</summary>
/// <param name="Scope">The part of the peer's data that the reader may see.</param>
public sealed record LessonReader(ProjectScope Scope)
{
    /// <summary>The peers that receive the reader's answers. An answer can repeat a lesson, so all of them must be in the lesson's audience.</summary>
    public Audience AnswersTo { get; init; } = Audience.Private;

    /// <summary>Returns whether the reader already has a lesson, which then takes no part of the budget.</summary>
    public Func<LessonInfo, bool> Has { get; init; } = _ => false;
}

/// <summary>A lesson as its reader may see it.</summary>
public sealed record SelectedLesson(LessonEntry Entry)
{
    // Reserved for the ID and the author that are shown with a lesson.
    private const int HeaderTokens = 14;

    private static readonly ConditionalWeakTable<LessonEntry, StrongBox<int>> TokenCounts = [];
    private static readonly ConditionalWeakTable<string, StrongBox<int>> LineCounts = [];

    /// <summary>The lesson.</summary>
    public LessonInfo Lesson => Entry.Lesson;

    /// <summary>The caveat that the reader must see, or null if there is none.</summary>
    public string? Label => LessonLabels.Get(Lesson);

    /// <summary>The lesson's text after its label.</summary>
    public string Text => Label is { } label ? $"({label}) {Lesson.Text}" : Lesson.Text;

    /// <summary>The estimated number of tokens in <see cref="Text"/>.</summary>
    public int Tokens => TokenCounts.GetValue(Entry, static entry => new(TokenCounter.Count(new SelectedLesson(entry).Text))).Value;

    /// <summary>Whether the lesson comes from feedback, and so can be held out.</summary>
    public bool IsFromFeedback => PlaybookSections.IsFromFeedback(Lesson);

    internal int TokensWithHeader => HeaderTokens + Tokens;

    internal int LineTokens => LineCounts.GetValue(Lesson.Text, static text => new(TokenCounter.Count($"- {text}\n"))).Value;

    /// <summary>Returns whether a text is this lesson. Another peer can give it another label.</summary>
    internal bool IsRepeatedBy(string text) => text.EndsWith(Lesson.Text, StringComparison.Ordinal);

    /// <summary>Returns one lesson for each text.</summary>
    internal static IEnumerable<SelectedLesson> From(IEnumerable<LessonEntry> lessons) =>
        lessons.DistinctBy(entry => entry.Text).Select(entry => new SelectedLesson(entry));
}
