using Akka.Actor;
using Akka.Cluster.Sharding;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>Owns the <see cref="ExampleIndex"/> of one task type. It stops when it is idle, or when other task types need its memory.</summary>
internal sealed class TrajectoryActor : HandlerActor
{
    private const int MaxMatches = 1000;

    // The memory of an actor without runs.
    private const long BaseMemoryBytes = 64 * 1024;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(2);

    private readonly ExampleIndex _index;
    private readonly TrajectoryServices _services;
    private readonly IActorRef _memoryBudget;

    public TrajectoryActor(ExampleIndex index, TrajectoryServices services, IActorRef memoryBudget)
    {
        _index = index;
        _services = services;
        _memoryBudget = memoryBudget;
        Context.SetReceiveTimeout(IdleTimeout);

        Receive<TrajectoryMessages.GetWorkingSet>(_ => Respond(() => new TrajectoryMessages.WorkingSet(index.BestFirst)));
        Receive<TrajectoryCommands.Query>(query => Respond(() => Search(query)));
        Receive<ReceiveTimeout>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        Receive<MemoryBudgetActor.Evict>(_ => Context.Parent.Tell(new Passivate(StopEntity.Instance)));
        Receive<StopEntity>(_ => Context.Stop(Self));
    }

    protected override void PostStop() => _index.Dispose();

    private void Respond(Func<object> read)
    {
        var sender = Sender;
        var self = Self;
        RunTask(async () =>
        {
            try
            {
                await _index.UpdateAsync().ConfigureAwait(false);
                _memoryBudget.Tell(new MemoryBudgetActor.MemoryUsed(BaseMemoryBytes + _index.BestFirst.Sum(run => (long)run.EstimatedBytes)), self);
                sender.Tell(read());
            }
            catch (Exception e) when (RecordStore.IsFailure(e))
            {
                sender.Tell(RunFile.ToRefusal(e));
            }
        });
    }

    private TrajectoryMatches Search(TrajectoryCommands.Query query)
    {
        var limit = Math.Clamp(query.Limit, 1, MaxMatches);
        var runs = _index.BestFirst.Where(run => run.Exclusion is null).ToList();
        var trusted = runs.FindAll(run => _services.Access.IsTrusted(run) && run.IsIn(query.Scope));
        var fromTrusted = TrajectoryRetrieval.Query(trusted, query.Input, limit, _services.Vectors);
        var fromStrangers = TrajectoryRetrieval.Query(_services.Access.SelectFromStrangers(runs), query.Input, limit);
        return new([.. TrajectoryMapper.ToViews(fromTrusted.Concat(fromStrangers).Take(limit)).Select(run => ExampleRules.Mask(run, query.Input))]);
    }
}
