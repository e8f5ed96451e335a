using System.Text.Json;
using Akka;
using Akka.Actor;
using Akka.Streams.Dsl;
using Akka.Util;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Remoting;

/// <summary>Typed requests and Akka.Streams sources for this node's <see cref="HyperspacePeer"/> actor.</summary>
public static class PeerExtensions
{
    private const int LessonWaitMs = 30_000;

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
    /// Streams a tool's tokens. Each materialization is one paid call. Backpressure pauses the tool and its payments, and cancellation ends them. The source
    /// fails if the tool fails, the leader is lost, or the peer's buffer stays full for 30 seconds.
    /// </summary>
    public static Source<ToolTokens, NotUsed> StreamTokens(this IActorRef peer, ToolStream request) => Open(peer, request).SelectMany(item => ReadTokens(item));

    /// <summary>
    /// Streams snapshots of a task until it ends or needs input. A slow consumer skips snapshots, but never the last one. The source continues after a
    /// failover. Cancellation leaves the task running: to stop the task, send <see cref="RecursiveCancel"/>.
    /// </summary>
    public static Source<TaskResult, NotUsed> WatchTask(this IActorRef peer, string taskId) =>
        Open(peer, new RecursiveGet(taskId, Wait: true)).Select(item => item.IsResult ? Read<TaskResult>(item) : Read<TaskProgress>(item).Task);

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
            return [Read<ToolTokens>(item)];
        }

        var result = Read<StreamResult>(item);
        return result.Ok ? [] : throw new HyperspaceException($"{result.Error} The stream cost {result.Cost}.", "TOOL_FAILED");
    }

    private static T Read<T>(StreamCall.Item item) => item.Json.Deserialize<T>(ApiJson.Options)!;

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
}
