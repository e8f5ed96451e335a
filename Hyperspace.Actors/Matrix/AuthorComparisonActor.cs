using Akka.Actor;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Matrix;

/// <summary>
/// Reports to the reputation actor how well the tool results published by other authors agree with this peer's own results. It also reports how well those
/// authors agree with each other. The data is requested from <see cref="MatrixActor"/> shortly after any results change.
/// </summary>
internal sealed class AuthorComparisonActor : HandlerActor, IWithTimers
{
    // Changes are batched for this long.
    private static readonly TimeSpan DebounceDelay = TimeSpan.FromSeconds(2);

    private readonly IActorRef _matrix;
    private readonly IReadOnlyActorRegistry _registry;
    private readonly MatrixServices _services;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private bool _comparing;

    public AuthorComparisonActor(IActorRef matrix, IReadOnlyActorRegistry registry, MatrixServices services)
    {
        _matrix = matrix;
        _registry = registry;
        _services = services;
        Receive<OutcomesChanged>(_ => ScheduleComparison());
        Receive<CompareDue>(_ => RequestAgreement());
        Receive<Agreement>(OnAgreement);
        Receive<Compared>(compared =>
        {
            _comparing = false;
            Report(new ReputationCommands.Replayed(ReplaySources.Consensus, compared.Replays));
        });
        Receive<Status.Failure>(failed =>
        {
            _comparing = false;
            _log.Error(failed.Cause, "Unexpected exception while comparing the tool outcomes that different peers reported.");
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => RequestAgreement();

    private void ScheduleComparison()
    {
        if (!Timers.IsTimerActive(nameof(CompareDue)))
        {
            Timers.StartSingleTimer(nameof(CompareDue), CompareDue.Instance, DebounceDelay);
        }
    }

    private void RequestAgreement()
    {
        if (_registry.TryGet<ActorKeys.Reputation>(out _))
        {
            _matrix.Tell(new GetAgreement(IncludeOpinions: !_comparing));
        }
    }

    private void OnAgreement(Agreement agreement)
    {
        if (agreement.Predictions.Count > 0)
        {
            Report(new ReputationCommands.Predicted(ReplaySources.Matrix, agreement.Predictions));
        }

        Report(new ReputationCommands.Replayed(ReplaySources.Matrix, agreement.All));
        Report(new ReputationCommands.Replayed(ReplaySources.Recent, agreement.Recent));
        if (_comparing || agreement.Opinions is not { } opinions)
        {
            ScheduleComparison();
            return;
        }

        // Run outside the actor, because with many authors the comparison takes longer than the debounce delay.
        _comparing = true;
        var random = new Random(_services.Random.Next());
        var witnessWeightOf = _services.Trust is { } trust ? trust.GetWitnessWeight : (Func<string, double>?)null;
        Task.Run(() => AuthorConsensus.Compute(opinions, random, witnessWeightOf)).PipeTo(Self, success: replays => new Compared(replays));
    }

    private void Report(object command)
    {
        if (_registry.TryGet<ActorKeys.Reputation>(out var reputation))
        {
            reputation.Tell(command);
        }
    }

    /// <summary>Signals that local or remote tool outcomes have changed.</summary>
    public sealed class OutcomesChanged
    {
        /// <summary>The singleton instance.</summary>
        public static OutcomesChanged Instance { get; } = new();
    }

    /// <summary>
    /// A message that asks the tool-ranking actor to compare the tool results that other peers published with this peer's own results. The reply is
    /// <see cref="Agreement"/>.
    /// </summary>
    /// <param name="IncludeOpinions">Whether to include <see cref="Agreement.Opinions"/>, which can be large.</param>
    public sealed record GetAgreement(bool IncludeOpinions);

    /// <summary>A reply that states how well the tool results published by other authors agree with this peer's own results.</summary>
    /// <param name="Predictions">How well each author's earlier outcomes predicted the local outcomes recorded since the last request.</param>
    /// <param name="All">The agreement over everything that each author has published.</param>
    /// <param name="Recent">The agreement over each author's recent outcomes.</param>
    /// <param name="Opinions">The authors' outcomes for comparison with each other, or null if they were not requested.</param>
    public sealed record Agreement(
        IReadOnlyList<Replay> Predictions,
        IReadOnlyList<Replay> All,
        IReadOnlyList<Replay> Recent,
        IReadOnlyList<AuthorOpinions>? Opinions
    );

    private sealed record Compared(IReadOnlyList<Replay> Replays);

    private sealed class CompareDue
    {
        public static CompareDue Instance { get; } = new();
    }
}
