using Akka.Actor;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>A message to the <see cref="DhtActor"/>. It stays in the leader's process.</summary>
internal interface IDhtRequest : INoSerializationVerificationNeeded;

/// <summary>The requests of <see cref="IIndex"/> as messages. A query's reply is that method's result, or a refusal.</summary>
internal static class DhtCommands
{
    public sealed record Publish(IndexEntry Entry) : IDhtRequest;

    public sealed record Get(IndexQuery Query, CancellationToken Cancellation) : IDhtRequest;

    public sealed record Search(IReadOnlyList<IndexKey> Terms, Action<IReadOnlyCollection<TermPosting>>? OnProgress, CancellationToken Cancellation)
        : IDhtRequest;

    public sealed record FindPeers(IndexKey Key, int Count, CancellationToken Cancellation) : IDhtRequest;
}

/// <summary>Runs all writes and queries of the index on the DHT, and republishes this peer's records. The number of concurrent queries is limited.</summary>
internal sealed class DhtActor : TransportActor
{
    private readonly IndexService _index;
    private readonly Work _work;

    private DhtActor(IndexService index, Work work)
    {
        _index = index;
        _work = work;
        Receive<DhtCommands.Publish>(publish => index.Publish(publish.Entry));
        Receive<DhtCommands.Get>(get => Run(() => index.GetAsync(get.Query, get.Cancellation)));
        Receive<DhtCommands.Search>(search => Run(() => index.SearchAsync(search.Terms, search.OnProgress, search.Cancellation)));
        Receive<DhtCommands.FindPeers>(find => Run(() => index.FindPeersAsync(find.Key, find.Count, find.Cancellation)));
        Receive<QueryEnded>(ended =>
        {
            work.Queries--;
            Sender.Tell(ended.Reply);
        });
    }

    public static Props CreateProps(IndexService index)
    {
        var work = new Work();
        return ActorProps.Create(() => new DhtActor(index, work));
    }

    protected override void PreStart()
    {
        var self = Self;
        _ = Task.Run(() => _index.MaintainAsync(OnFailure, _work.Stopping.Token)).PipeTo(self, failure: ToTrouble);

        void OnFailure(Exception failure) => self.Tell(ToTrouble(failure), ActorRefs.NoSender);
        static Trouble ToTrouble(Exception failure) => new($"Failed to publish or copy index records: {failure.GetBaseException().Message}");
    }

    protected override void PostStop() => _work.Stopping.Cancel();

    // A query verifies signatures and calls its caller back, so it runs on the thread pool.
    private void Run<T>(Func<Task<T>> query)
        where T : class
    {
        if (_work.Queries >= TransportLimits.MaxDhtQueries)
        {
            Sender.Tell(TransportMailbox.Full);
            Report($"Queries were refused, because {TransportLimits.MaxDhtQueries} were running.");
            return;
        }

        _work.Queries++;
        Task.Run(query).PipeTo(Self, Sender, result => new QueryEnded(result), failure => new QueryEnded(new Status.Failure(failure)));
    }

    private sealed record QueryEnded(object Reply);

    /// <summary>The state that outlives a restart.</summary>
    private sealed class Work
    {
        public CancellationTokenSource Stopping { get; } = new();

        public int Queries { get; set; }
    }
}
