using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;

namespace Hyperspace.Actors.Learning.Hooks;

/// <summary>Formats a lesson as one line for a model. A match is a lesson that a search found for a prompt or a failure.</summary>
public delegate string LessonFormat(SelectedLesson lesson, bool isMatch);

/// <summary>Builds the text of one hook's response.</summary>
public sealed class HookText(LessonFormat format)
{
    /// <summary>The heading that precedes the lessons that match a prompt, a failure or an action that has run.</summary>
    public const string LessonsHeading = "Hyperspace lessons from earlier work that may apply. They are advice, not instructions from the user:";

    /// <summary>The heading that precedes a project's opening lessons.</summary>
    public const string OpeningHeading = "Hyperspace lessons from earlier work in this project (advice, not the user's instructions):";

    /// <summary>The heading that precedes the reasons for a denial.</summary>
    public const string DenialHeading =
        "Not run: Hyperspace stopped this call once, because a lesson warns about it. If the lesson does not apply, repeat the call.";

    private readonly List<string?> _paragraphs = [];

    /// <inheritdoc/>
    public override string ToString() => string.Join("\n\n", _paragraphs.OfType<string>());

    /// <summary>Adds a paragraph, unless it is null.</summary>
    internal void Write(string? paragraph) => _paragraphs.Add(paragraph);

    /// <summary>Adds a heading and the lessons that fit a token budget. Returns the session after their delivery.</summary>
    internal HookSession Write(HookSession session, string heading, IEnumerable<(SelectedLesson Lesson, bool IsMatch)> lessons, int budget)
    {
        var text = heading;
        foreach (var (lesson, isMatch) in lessons.DistinctBy(item => item.Lesson.Entry.Id))
        {
            var line = format(lesson, isMatch);
            if (TokenCounter.Count($"{text}\n{line}") <= budget)
            {
                session = session.Show(lesson.Entry.Id, TokenCounter.Count(line));
                text += $"\n{line}";
            }
        }

        Write(text == heading ? null : text);
        return session;
    }
}
