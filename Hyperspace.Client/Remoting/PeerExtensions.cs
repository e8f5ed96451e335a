using Akka;
using Akka.Actor;
using Akka.Streams.Dsl;
using Akka.Util;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Remoting;

/// <summary>Typed requests, offers and Akka.Streams sources for this node's <see cref="HyperspacePeer"/> actor.</summary>
public static class PeerExtensions
{
    private const int LessonWaitMs = 30_000;

    /// <summary>Returns the <see cref="HyperspacePeer"/> actor as an API client, for example for <see cref="FileExtensions"/>.</summary>
    public static IHyperspaceApi AsApi(this IActorRef peer) => new ActorApi(peer);

    /// <summary>Sends a request and returns its result. It waits for as long as the leader is responsive.</summary>
    /// <typeparam name="TResult">The result type of the request.</typeparam>
    /// <param name="peer">The <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="request">A request record of the API.</param>
    /// <param name="cancellationToken">Stops and refunds a tool call. Any other request may still take effect.</param>
    /// <exception cref="HyperspaceException">The peer rejected the request or is unreachable, or the outcome is unknown.</exception>
    public static async Task<TResult> CallAsync<TResult>(this IActorRef peer, IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        // A cancellation names its call by the key.
        var sent = request is ToolInvoke { IdempotencyKey: null } unkeyed ? unkeyed with { IdempotencyKey = PreparedCall.NewCallKey() } : (object)request;
        try
        {
#pragma warning disable RS0030 // Without a timeout, Ask reads no clock.
            return await peer.Ask<TResult>(sent, Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false);
#pragma warning restore RS0030
        }
        catch (OperationCanceledException) when (sent is ToolInvoke call && cancellationToken.IsCancellationRequested)
        {
            peer.Tell(new ToolCancel(call.SessionId, call.IdempotencyKey!), ActorRefs.Nobody);
            throw;
        }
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
    /// <exception cref="ArgumentException">The message type is not written as a JSON object.</exception>
    /// <exception cref="HyperspaceException">The peer rejected the offer or is unreachable.</exception>
    public static Task<ActorOffer> OfferAsync<TMessage>(
        this IActorRef peer,
        IActorRef actor,
        string name,
        string description,
        decimal? price = null,
        string? audience = null
    ) =>
        StartAsync(
            peer,
            new(actor, new ToolServe(name, description, FunctionJson.CreateSchema(typeof(TMessage)), price, Audience: audience), typeof(TMessage))
        );

    /// <summary>Makes an actor a worker for a task type. The offer lasts as long as that of <see cref="OfferAsync"/>.</summary>
    /// <remarks>
    /// Each task is one <see cref="AssignedTask"/>. Reply as to a tool call. Before that, you can send the sender any number of
    /// <see cref="RecursiveProgress"/> messages. After a lost connection, the sender terminates, and an unfinished task may arrive again with the same ID.
    /// </remarks>
    /// <param name="peer">This node's <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="actor">The actor, router or shard region that serves the tasks.</param>
    /// <param name="terms">The task type, with its price, concurrency and audience.</param>
    /// <exception cref="HyperspaceException">The peer rejected the offer or is unreachable.</exception>
    public static Task<ActorOffer> ServeAsync(this IActorRef peer, IActorRef actor, RecursiveServe terms) =>
        StartAsync(peer, new(actor, terms, typeof(AssignedTask)));

    /// <summary>
    /// Streams the messages of a gossip topic. Delivery is best effort: the peer queues 1,024 messages for a slow consumer, and drops later ones. The source
    /// continues after a failover, without the messages that were published during it.
    /// </summary>
    public static Source<GossipMessage, NotUsed> WatchTopic(this IActorRef peer, string topic) =>
        Open(peer, new GossipSubscribe(topic)).Where(item => !item.IsResult).Select(item => item.Read<GossipMessage>());

    /// <summary>
    /// Streams a tool's tokens. Each materialization is one paid call. Backpressure pauses the tool and its payments, and cancellation ends them. The source
    /// fails if the tool fails, the leader is lost, or the peer's buffer stays full for 30 seconds.
    /// </summary>
    public static Source<ToolTokens, NotUsed> StreamTokens(this IActorRef peer, ToolStream request) => Open(peer, request).SelectMany(item => ReadTokens(item));

    /// <summary>
    /// Streams snapshots of a task until it ends or needs input. A slow consumer skips snapshots, but never the last one. The source continues after a
    /// failover. Cancellation leaves the task running: to stop the task, send <see cref="RecursiveCancel"/>.
    /// </summary>
    public static Source<TaskResult, NotUsed> WatchTask(this IActorRef peer, string taskId) =>
        Open(peer, new RecursiveGet(taskId, Wait: true)).Select(item => item.IsResult ? item.Read<TaskResult>() : item.Read<TaskProgress>().Task);

    /// <summary>Streams each new lesson once, whether it was written on the peer or arrived by gossip. The source continues after a failover.</summary>
    /// <param name="peer">The <see cref="HyperspacePeer"/> actor.</param>
    /// <param name="since">The earliest creation time, by the author's clock.</param>
    /// <param name="taskType">The task type, or null for all.</param>
    public static Source<Lesson, NotUsed> WatchLessons(this IActorRef peer, DateTimeOffset since, string? taskType = null) =>
        Source
            .UnfoldAsync(new LessonCursor(since, []), async cursor =>
            {
                var poll = new LessonsPoll(cursor.Since, [.. cursor.Known.Select(known => known.Id)], taskType, LessonWaitMs);
                var lessons = await peer.CallAsync(poll).ConfigureAwait(false);
                return Option<(LessonCursor, IReadOnlyList<Lesson>)>.Create((cursor.After(lessons), lessons));
            })
            .SelectError(error => error is AggregateException { InnerException: { } cause } ? cause : error)
            .SelectMany(lessons => lessons);

    private static Source<StreamCall.Item, NotUsed> Open(IActorRef peer, IRequest request) =>
        Source.UnfoldResourceAsync(
            () => Task.FromResult(new StreamCall(request, peer)),
            async call => await call.ReadAsync().ConfigureAwait(false) is { } item ? Option<StreamCall.Item>.Create(item) : Option<StreamCall.Item>.None,
            call =>
            {
                call.Cancel();
                return Task.FromResult(Done.Instance);
            }
        );

    private static ToolTokens[] ReadTokens(StreamCall.Item item)
    {
        if (!item.IsResult)
        {
            return [item.Read<ToolTokens>()];
        }

        var result = item.Read<StreamResult>();
        return result.Ok ? [] : throw new HyperspaceException($"{result.Error} The stream cost {result.Cost}.", "TOOL_FAILED");
    }

    private static Task<ActorOffer> StartAsync(IActorRef peer, OfferActor.Start start)
    {
        peer.Tell(start, ActorRefs.NoSender);
        return start.Started.Task;
    }

    /// <summary>Gossip delivers lessons out of order, so the cursor lists the newest IDs, and advances its time only to bound that list.</summary>
    private sealed record LessonCursor(DateTimeOffset Since, List<(string Id, DateTimeOffset CreatedAt)> Known)
    {
        public LessonCursor After(IEnumerable<Lesson> lessons)
        {
            var known = Known.Concat(lessons.Select(lesson => (lesson.Id, lesson.CreatedAt))).OrderByDescending(lesson => lesson.CreatedAt).ToList();
            return known.Count <= LessonsPoll.MaxKnown
                ? new(Since, known)
                : new(known[LessonsPoll.MaxKnown].CreatedAt.AddMilliseconds(1), known[..LessonsPoll.MaxKnown]);
        }
    }

    private sealed class ActorApi(IActorRef peer) : IHyperspaceApi
    {
        public Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default) =>
            peer.CallAsync(request, cancellationToken);
    }
}
