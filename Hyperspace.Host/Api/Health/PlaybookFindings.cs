using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Finding = Hyperspace.Client.Api.Finding;

namespace Hyperspace.Host.Api.Health;

/// <summary>Finds the playbooks that learn nothing more until a person acts.</summary>
internal static class PlaybookFindings
{
    /// <summary>The name of the check.</summary>
    public const string Name = "playbook";

    /// <summary>Returns the findings for the playbooks of a scope.</summary>
    public static IEnumerable<Finding> Check(PlaybookInventory playbooks, ProjectScope scope) => playbooks.ListLoaded(scope).SelectMany(Check);

    private static IEnumerable<Finding> Check(PlaybookState playbook)
    {
        var name = playbook.TaskType;
        if (playbook.Holdout.Verdict == HoldoutVerdict.Harm)
        {
            var remedy = $"Find wrong lessons with 'hyperspace lessons list --task-type {name}', remove them, and run 'hyperspace playbook resume {name}'.";
            yield return Findings.Warning(Name, $"Task type '{name}': {playbook.Holdout.Describe()}", remedy);
        }
        else if (playbook.FrozenAt is not null)
        {
            yield return Findings.Warning(Name, $"The playbook of '{name}' is frozen.", $"To learn again, run 'hyperspace playbook resume {name}'.");
        }

        if (playbook.Lessons.Count(lesson => lesson is { Evidence.Check: not null, Stage.Reason: StageReasons.AwaitsPerson }) is > 0 and var held)
        {
            yield return Findings.Warning(Name, $"Lessons from feedback on '{name}' await a person: {held}.", "Run 'hyperspace lessons pending'.");
        }
    }
}
