using Akka;
using Akka.Actor;
using Akka.Streams.Dsl;
using Akka.Util;
using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;

namespace Hyperspace.Client.Remoting;

/// <summary>Typed requests, offers and Akka.Streams sources for this node's <see cref="HyperspacePeer"/> actor.</summary>
public static class PeerExtensions
{
    /// <summary>Returns the client behind this node's <see cref="HyperspacePeer"/> actor, for files, typed tasks and the middleware.</summary>
    /// <exception cref="ArgumentException">The actor is another one.</exception>
    public static HyperspaceClient AsClient(this IActorRef peer) => GetBinding(peer).Client;

    /// <summary>Sends a request and returns its result. It waits for as long as the leader is responsive.</summary>
    /// <typeparam name="TResult">The result type of the request.</typeparam>
    /// <param name="peer">The <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="request">A request record of the API.</param>
    /// <param name="cancellationToken">Stops and refunds a tool call. Any other request may still take effect.</param>
    /// <exception cref="HyperspaceException">The peer rejected the request or is unreachable, or the outcome is unknown.</exception>
    public static Task<TResult> CallAsync<TResult>(this IActorRef peer, IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        // A test probe has no client.
#pragma warning disable RS0030 // Without a timeout, Ask reads no clock.
        return HyperspacePeer.FindBinding(peer)?.Client.CallAsync(request, cancellationToken)
            ?? peer.Ask<TResult>(request, Timeout.InfiniteTimeSpan, cancellationToken);
#pragma warning restore RS0030
    }

    /// <summary>
    /// Offers an actor as a tool until the actor terminates or the offer is disposed. The key needs the scope <c>provider</c>. The offer survives a failover.
    /// </summary>
    /// <remarks>
    /// Each call is one <typeparamref name="TMessage"/>. Reply to its sender with a string, a <see cref="ResultFile"/> or data. A <see cref="Status.Failure"/>
    /// refunds the caller. A stranger sees the exception's message only for a <see cref="HyperspaceException"/>. The sender terminates when the call ends, so
    /// watch it to learn of a cancellation or a deadline.
    /// </remarks>
    /// <typeparam name="TMessage">The actor's message type, whose properties become the tool's parameters.</typeparam>
    /// <param name="peer">This node's <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="actor">The actor, router or shard region that serves the calls.</param>
    /// <param name="name">The tool name. Nodes that offer the same name with the same key share its calls.</param>
    /// <param name="description">A description of the tool, written for agents.</param>
    /// <param name="price">The price per call in USDC, or null for a free tool.</param>
    /// <param name="audience">The peers that can call the tool: "public", "private" or a circle's name (default: your circle, or private).</param>
    /// <param name="atOnce">The maximum number of concurrent calls, from 1 to 100. Further calls wait.</param>
    /// <exception cref="ArgumentException">The message type is not written as a JSON object.</exception>
    /// <exception cref="HyperspaceException">The peer rejected the offer or is unreachable.</exception>
    public static Task<OfferHandle> OfferAsync<TMessage>(
        this IActorRef peer,
        IActorRef actor,
        string name,
        string description,
        decimal? price = null,
        string? audience = null,
        int atOnce = 100
    )
    {
        var terms = new ToolServe(name, description, FunctionJson.CreateSchema(typeof(TMessage)), price, AtOnce: atOnce, Audience: audience);
        return StartAsync(peer, actor, name, terms, work => FunctionJson.ReadInput(work.Call!.Params, typeof(TMessage)));
    }

    /// <summary>Makes an actor a worker for a task type. The offer lasts as long as that of <see cref="OfferAsync"/>.</summary>
    /// <remarks>
    /// Each task is one <see cref="AssignedTask"/>. Reply as to a tool call. Before that, you can send the sender any number of
    /// <see cref="RecursiveProgress"/> messages. A running task continues while the peer restarts.
    /// </remarks>
    /// <param name="peer">This node's <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="actor">The actor, router or shard region that serves the tasks.</param>
    /// <param name="terms">The task type, with its price, concurrency and audience.</param>
    /// <exception cref="HyperspaceException">The peer rejected the offer or is unreachable.</exception>
    public static Task<OfferHandle> ServeAsync(this IActorRef peer, IActorRef actor, RecursiveServe terms) =>
        StartAsync(peer, actor, terms.TaskType, terms, work => work.Task!.Assignment);

    /// <summary>
    /// Streams the messages of a gossip topic. Delivery is best effort: the peer queues 1,024 messages for a slow consumer, and drops later ones. The source
    /// continues after a failover, without the messages that were published during it.
    /// </summary>
    public static Source<GossipMessage, NotUsed> WatchTopic(this IActorRef peer, string topic) =>
        ToSource(stop => peer.AsClient().WatchTopicAsync(topic, stop));

    /// <summary>
    /// Streams a tool's tokens. Each materialization is one paid call. Backpressure pauses the tool and its payments, and cancellation ends them. The source
    /// fails if the tool fails, the leader is lost, or the peer's buffer stays full for 30 seconds.
    /// </summary>
    public static Source<ToolTokens, NotUsed> StreamTokens(this IActorRef peer, ToolStream request) =>
        ToSource(stop => peer.AsClient().StreamTokensAsync(request, stop));

    /// <summary>
    /// Streams snapshots of a task until it ends or needs input. A slow consumer skips snapshots, but never the last one. The source continues after a
    /// failover. Cancellation leaves the task running: to stop the task, send <see cref="RecursiveCancel"/>.
    /// </summary>
    public static Source<TaskResult, NotUsed> WatchTask(this IActorRef peer, string taskId) => ToSource(stop => peer.AsClient().WatchTaskAsync(taskId, stop));

    /// <summary>Streams each new lesson once, whether it was written on the peer or arrived by gossip. The source continues after a failover.</summary>
    /// <param name="peer">The <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="since">The earliest creation time, by the author's clock.</param>
    /// <param name="taskType">The task type, or null for all.</param>
    public static Source<Lesson, NotUsed> WatchLessons(this IActorRef peer, DateTimeOffset since, string? taskType = null) =>
        ToSource(stop => peer.AsClient().WatchLessonsAsync(since, taskType, stop));

    private static HyperspacePeer.Binding GetBinding(IActorRef peer) =>
        HyperspacePeer.FindBinding(peer)
        ?? throw new ArgumentException($"{peer.Path} is not this node's peer. Use registry.Get<HyperspacePeer>().", nameof(peer));

    private static Source<T, NotUsed> ToSource<T>(Func<CancellationToken, IAsyncEnumerable<T>> open) =>
        Source.UnfoldResourceAsync(
            () => Task.FromResult(new Reader<T>(open)),
            reader => reader.ReadAsync(),
            async reader =>
            {
                await reader.DisposeAsync().ConfigureAwait(false);
                return Done.Instance;
            }
        );

    private static async Task<OfferHandle> StartAsync(
        IActorRef peer,
        IActorRef actor,
        string name,
        Api.IRequest terms,
        Func<AssignedWork, object> createMessage
    )
    {
        var (system, client) = GetBinding(peer);
        var service = new OfferedService(name, terms, (work, canceled) => AskAsync(system, actor, createMessage(work), work, canceled));
        var offer = await client.StartOfferAsync(service, CancellationToken.None).ConfigureAwait(false);
        _ = EndWithActorAsync(offer, actor);
        return offer;
    }

    /// <summary>Sends a message to an actor, and returns its reply.</summary>
    private static async Task<HandlerOutput> AskAsync(
        ActorSystem system,
        IActorRef actor,
        object message,
        AssignedWork work,
        CancellationToken cancellationToken
    )
    {
        var reply = new TaskCompletionSource<HandlerOutput>(TaskCreationOptions.RunContinuationsAsynchronously);
        var sender = system.ActorOf(Props.Create<ReplyActor>(reply, work));
        try
        {
            actor.Tell(message, sender);
            return await reply.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            system.Stop(sender);
        }
    }

    private static async Task EndWithActorAsync(OfferHandle offer, IActorRef actor)
    {
        using var ended = new CancellationTokenSource();
        await Task.WhenAny(offer.Completion, actor.WatchAsync(ended.Token)).ConfigureAwait(false);
        await ended.CancelAsync().ConfigureAwait(false);
        await offer.CloseAsync(TimeSpan.Zero).ConfigureAwait(false);
    }

    /// <summary>Reads a sequence for a source, which can be canceled during a read. An enumerator cannot be disposed then.</summary>
    private sealed class Reader<T>(Func<CancellationToken, IAsyncEnumerable<T>> open) : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private IAsyncEnumerator<T>? _items;
        private Task<bool> _reading = Task.FromResult(false);

        public async Task<Option<T>> ReadAsync()
        {
            _items ??= open(_stop.Token).GetAsyncEnumerator();
            _reading = _items.MoveNextAsync().AsTask();
            return await _reading.ConfigureAwait(false) ? Option<T>.Create(_items.Current) : Option<T>.None;
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync().ConfigureAwait(false);
            await ((Task)_reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await (_items?.DisposeAsync() ?? ValueTask.CompletedTask).ConfigureAwait(false);
        }
    }
}
