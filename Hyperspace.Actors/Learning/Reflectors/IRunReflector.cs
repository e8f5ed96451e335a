using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>A finished local run that is ready to be analyzed for lessons.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Run">The run as it was signed, with secrets redacted.</param>
/// <param name="UsedBullets">The bullets that were issued for the run.</param>
internal sealed record FinishedRun(string TaskType, StoredTrajectory Run, IReadOnlyList<BulletView> UsedBullets)
{
    /// <summary>Issued bullets that a model must not see, because it could repeat them to the run's audience. They are rated by the outcome alone.</summary>
    public IReadOnlyList<string> WithheldBulletIds { get; init; } = [];
}

/// <summary>
/// Analyzes one run to rate the playbook lessons (bullets) that the agent was given, and to propose new lessons. The ACE paper (arXiv:2510.04618) calls this
/// component the reflector. For lessons that are derived from all runs together, see <see cref="IReflector"/>.
/// </summary>
internal interface IRunReflector
{
    /// <summary>Analyzes one run. If this method throws, only the analysis is treated as failed, and the run's own outcome is unaffected.</summary>
    Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken);
}

/// <summary>
/// Rates playbook lessons without a model. Every lesson used in a successful run is rated helpful, and every lesson used in a failed run is rated harmful.
/// </summary>
internal sealed class OutcomeReflector : IRunReflector
{
    /// <summary>Returns the rating for the lessons that a run used: helpful if the run succeeded, harmful if it failed, and neutral otherwise.</summary>
    public static BulletEffect GetEffect(StoredTrajectory run) =>
        run.IsSuccess ? BulletEffect.Helpful
        : run.IsFailure ? BulletEffect.Harmful
        : BulletEffect.Neutral;

    /// <summary>Rates each playbook lesson that the run used as helpful, harmful or neutral, according to the run's outcome.</summary>
    public static Reflection Reflect(FinishedRun finished) =>
        new([.. finished.UsedBullets.Select(bullet => new BulletTag(bullet.Id, GetEffect(finished.Run)))], []);

    /// <inheritdoc/>
    public Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken) => Task.FromResult(Reflect(finished));
}
