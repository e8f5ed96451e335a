using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflectors;

/// <summary>A finished local run that is ready for reflection.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="Run">The run as it was signed, with secrets redacted.</param>
/// <param name="UsedBullets">The bullets that were issued for the run.</param>
internal sealed record FinishedRun(string TaskType, StoredTrajectory Run, IReadOnlyList<BulletView> UsedBullets);

/// <summary>
/// The ACE reflector (arXiv:2510.04618), which decides whether each bullet used in a run was helpful and proposes new bullets. For bullets that are derived
/// from all runs together, see <see cref="IReflector"/>.
/// </summary>
internal interface IRunReflector
{
    /// <summary>Reflects on one run. Any exception is treated as a failed reflection and does not count against the run.</summary>
    Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken);
}

/// <summary>
/// A reflector that needs no model. Every bullet used in a successful run is tagged as helpful, and every bullet used in a failed run as harmful.
/// </summary>
internal sealed class OutcomeReflector : IRunReflector
{
    /// <summary>Returns the effect that the run's outcome implies for the bullets that it used.</summary>
    public static BulletEffect GetEffect(StoredTrajectory run) =>
        run.IsSuccess ? BulletEffect.Helpful
        : run.IsFailure ? BulletEffect.Harmful
        : BulletEffect.Neutral;

    /// <summary>Tags each bullet that the run used according to the run's outcome.</summary>
    public static Reflection Reflect(FinishedRun finished) =>
        new([.. finished.UsedBullets.Select(bullet => new BulletTag(bullet.Id, GetEffect(finished.Run)))], []);

    /// <inheritdoc/>
    public Task<Reflection> ReflectAsync(FinishedRun finished, CancellationToken cancellationToken) => Task.FromResult(Reflect(finished));
}
