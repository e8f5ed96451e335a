using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The well-known section names of a playbook. Peers may use other names, and readers display any section that they receive.</summary>
internal static class PlaybookSections
{
    /// <summary>The section for the facts that the peer states about repeated failures, without a model.</summary>
    public const string Observations = "observations";

    /// <summary>The section for the lessons that a model drew from runs.</summary>
    public const string Reflections = "reflections";

    /// <summary>The section for the lessons that a model drew from feedback. Only the circle's rated runs or a person make them active.</summary>
    public const string Feedback = "feedback";

    /// <summary>The section for the lessons that a person or an agent wrote.</summary>
    public const string Insights = "insights";

    /// <summary>Returns whether a section holds lessons that were derived from runs.</summary>
    public static bool IsDerived(string section) => section is Observations or Reflections or Feedback;

    /// <summary>Returns whether a rollback can undo a correction: the reflector wrote it, or it rewords a lesson from feedback.</summary>
    public static bool IsRevision(LessonRecord correction) => correction.Section == Feedback || (IsDerived(correction.Section) && correction.CorrectedMs == 0);

    /// <summary>Returns the IDs of the derived lessons that were edited to make a lesson, latest first.</summary>
    public static IReadOnlyList<string> GetEarlierWordings(LessonRecord lesson) => IsDerived(lesson.Section) && lesson.CorrectedMs > 0 ? lesson.Replaces : [];

    /// <summary>Returns whether a lesson comes from feedback.</summary>
    public static bool IsFromFeedback(LessonInfo lesson) => lesson.Section == Feedback;
}
