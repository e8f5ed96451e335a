using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Trajectories;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>A playbook lesson that is computed from the stored runs.</summary>
/// <param name="Section">The section name: "tools", "providers" or "parameters".</param>
/// <param name="Tool">The name of the tool that the lesson is about, without its provider.</param>
/// <param name="Text">The advice, as one sentence.</param>
/// <param name="Helpful">The runs that support the bullet.</param>
/// <param name="Harmful">The runs that contradict the bullet.</param>
/// <param name="Context">Other runs that the bullet was derived from, such as the failures that it explains.</param>
internal sealed record DerivedBullet(
    string Section,
    string Tool,
    string Text,
    IReadOnlyCollection<StoredTrajectory> Helpful,
    IReadOnlyCollection<StoredTrajectory> Harmful,
    IReadOnlyCollection<StoredTrajectory> Context
)
{
    /// <summary>The tool ids that the supporting runs used to call the tool.</summary>
    public IReadOnlyList<string> ToolIds =>
        field ??= [
            .. Helpful
                .SelectMany(RunToolCall.FromRun)
                .Where(call => call.Tool == Tool && call.Provider.Length > 0)
                .Where(call => Section != PlaybookSections.Providers || Text.Contains(call.Provider, StringComparison.Ordinal))
                .Select(call => call.Id.Value)
                .Distinct()
                .Order(StringComparer.Ordinal)
                .Take(PlaybookRules.MaxTools),
        ];
}
