using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>A finished local run that is ready to be analyzed for lessons.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Run">The run as it was signed, with secrets redacted.</param>
/// <param name="UsedBullets">The bullets that were issued for the run.</param>
internal sealed record FinishedRun(string TaskType, StoredTrajectory Run, IReadOnlyList<BulletView> UsedBullets);

/// <summary>
/// Analyzes one run to rate the playbook lessons (bullets) that the agent was given, and to propose new lessons. The ACE paper (arXiv:2510.04618) calls this
/// component the reflector. For lessons that are derived from all runs together, see <see cref="ContrastReflector"/>.
/// </summary>
internal interface IRunReflector
{
    /// <summary>Analyzes one run. If this method throws, only the analysis is treated as failed, and the run's own outcome is unaffected.</summary>
    Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken);
}
