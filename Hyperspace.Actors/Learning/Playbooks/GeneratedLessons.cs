using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>Keeps generated lessons from contradicting reported lessons.</summary>
public static class GeneratedLessons
{
    /// <summary>
    /// Returns true if a lesson is generated and an active reported lesson is about the same tool. Free text cannot be checked for agreement, so any reported
    /// lesson that names the tool takes precedence.
    /// </summary>
    /// <param name="lesson">The lesson to check.</param>
    /// <param name="others">The other lessons. They are enumerated only if the lesson is generated.</param>
    public static bool IsOverruled(BulletView lesson, IEnumerable<BulletView> others)
    {
        if (!lesson.IsGenerated)
        {
            return false;
        }

        // Every generated lesson has the tool's name as its second word. People usually omit the MCP server's prefix.
        var name = lesson.Text.Split(' ', ';')[1].TrimEnd('.').Split('.')[^1];
        return others.Any(other =>
            other is { IsGenerated: false, Status: LessonStatus.Active }
            && (other.Text.Contains(name, StringComparison.OrdinalIgnoreCase) || other.Tools.Any(a => lesson.Tools.Any(b => a.Id == b.Id)))
        );
    }
}
