using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Collects what one call of <c>report_outcome</c> has recorded, and formats its result.</summary>
internal sealed class OutcomeSummary
{
    private int _calls;
    private string _runDetails = "";

    /// <summary>The number of delegated tasks that were scored.</summary>
    public int Tasks { get; set; }

    /// <summary>The number of ratings.</summary>
    public int Ratings { get; set; }

    /// <summary>The recorded run, or null if there is none.</summary>
    public RecordedRun? Run { get; private set; }

    /// <summary>The recorded lessons.</summary>
    public List<Lesson> Lessons { get; } = [];

    /// <summary>The lines about single lessons and ratings.</summary>
    public List<string> Notes { get; } = [];

    /// <summary>Adds the recorded run.</summary>
    public void SetRun(RecordedRun run, int calls, bool hasResults)
    {
        Run = run;
        _calls = calls;
        if (run.Redacted is not null)
        {
            Notes.Add($"The run was changed. {run.Redacted}");
        }

        if (run.Exclusion is not null)
        {
            Notes.Add(run.Exclusion);
        }

        if (run.Audience != PeerDirectoryExtensions.PrivateName)
        {
            _runDetails +=
                $" The run has the task and the {(run.Exclusion is null ? "arguments" : "calls")}, {(hasResults ? "and the" : "but no")} tool results.";
        }

        if (run.Outline)
        {
            _runDetails += " The public received an outline without text: the score and the public tools used.";
        }
    }

    /// <summary>Formats the result for an agent in a scope.</summary>
    public string Format(ProjectScope scope)
    {
        string?[] parts =
        [
            Count(Tasks, "delegated task", "the score of "),
            Count(_calls, "call", "a run of "),
            Count(Lessons.Count, "lesson"),
            Count(Ratings, "rating"),
        ];
        var recorded = string.Join(" and ", parts.OfType<string>());
        var recipients = FormatRecipients(scope);
        var summary = recorded.Length == 0 ? "Nothing was recorded." : $"Recorded {recorded}.{recipients}{_runDetails}";
        return string.Join('\n', Notes.Prepend(summary));
    }

    private string FormatRecipients(ProjectScope scope)
    {
        var shared = Lessons.FindAll(lesson => lesson.Audience != PeerDirectoryExtensions.PrivateName);
        if (scope.IsConfined && shared is [var sample, ..])
        {
            var ids = string.Join(", ", shared.Select(lesson => LessonText.Shorten(lesson.Id)));
            return LessonText.FormatRecipients(sample.Audience, sample.Delivery == "waiting", scope)
                + $" That applies only to the lessons that declare a called tool ({ids}). The rest stays private. {scope.ExplainConfinement()}";
        }

        var audience = Lessons is [{ HeldFor: null } first, ..] ? first.Audience : Run?.Audience;
        var isWaiting = Run?.Hint is not null || Lessons.Exists(lesson => lesson.Delivery == "waiting");
        return LessonText.FormatRecipients(audience, isWaiting, scope);
    }

    private static string? Count(int count, string noun, string prefix = "") =>
        count switch
        {
            0 => null,
            1 => $"{prefix}1 {noun}",
            _ => $"{prefix}{count} {noun}s",
        };
}
