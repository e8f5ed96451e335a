using Hyperspace.Actors.Learning.Reflectors;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The well-known section names of a playbook. Peers may use other names, and readers display any section that they receive.</summary>
internal static class PlaybookSections
{
    /// <summary>The section for advice on which tools to use.</summary>
    public const string Tools = "tools";

    /// <summary>The section for advice on which provider of a tool to call.</summary>
    public const string Providers = "providers";

    /// <summary>The section for advice on how to call a tool, in the format of <see cref="ParameterAdvice"/>.</summary>
    public const string Parameters = ParameterAdvice.Section;

    /// <summary>The section for any other insights.</summary>
    public const string Insights = "insights";
}
