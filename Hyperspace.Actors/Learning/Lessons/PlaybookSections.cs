namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>The well-known section names of a playbook. Peers may use other names, and readers display any section that they receive.</summary>
internal static class PlaybookSections
{
    /// <summary>The section for the facts that the peer states about repeated failures, without a model.</summary>
    public const string Observations = "observations";

    /// <summary>The section for the lessons that a model drew from runs.</summary>
    public const string Reflections = "reflections";

    /// <summary>The section for the lessons that a person or an agent wrote.</summary>
    public const string Insights = "insights";

    /// <summary>Returns whether a section holds advice that earlier versions derived by counting runs. Such advice was often false, so it is ignored.</summary>
    public static bool IsCounted(string section) => section is "tools" or "providers" or "parameters";
}
