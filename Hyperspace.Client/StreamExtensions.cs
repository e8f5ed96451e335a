using System.Runtime.CompilerServices;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>The client's streams. Each enumeration is one call, which ends when the loop does. A failure throws <see cref="HyperspaceException"/>.</summary>
public static class StreamExtensions
{
    private const int LessonWaitMs = 30_000;

    /// <summary>Yields a gossip topic's messages. The peer drops those beyond 1,024 unread ones, and those that are published while it restarts.</summary>
    public static async IAsyncEnumerable<GossipMessage> WatchTopicAsync(
        this HyperspaceClient client,
        string topic,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await foreach (var message in client.Connection.StreamAsync(() => new GossipSubscribe(topic), null, cancellationToken).ConfigureAwait(false))
        {
            if (!message.IsResult)
            {
                yield return message.Read<GossipMessage>();
            }
        }
    }

    /// <summary>Yields a tool's tokens, and pays for them. It fails if the tool fails or the connection is lost.</summary>
    public static async IAsyncEnumerable<ToolTokens> StreamTokensAsync(
        this HyperspaceClient client,
        ToolStream request,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await foreach (var message in client.Connection.StreamAsync(() => client.NameHandler(request), null, cancellationToken).ConfigureAwait(false))
        {
            if (!message.IsResult)
            {
                yield return message.Read<ToolTokens>();
            }
            else if (message.Read<StreamResult>() is { Ok: false } result)
            {
                throw new HyperspaceException($"{result.Error} The stream cost {result.Cost}.", "TOOL_FAILED");
            }
        }
    }

    /// <summary>Yields snapshots of a task, with its workers' progress, until it ends or has a question. A slow reader skips all but the last.</summary>
    public static async IAsyncEnumerable<TaskResult> WatchTaskAsync(
        this HyperspaceClient client,
        string taskId,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        await foreach (var message in client.Connection.StreamAsync(() => new RecursiveGet(taskId, Wait: true), null, cancellationToken).ConfigureAwait(false))
        {
            yield return message.IsResult ? message.Read<TaskResult>() : message.Read<TaskProgress>().Task;
        }
    }

    /// <summary>Yields each new lesson once, whether it was written on the peer or arrived by gossip.</summary>
    /// <param name="client">The client.</param>
    /// <param name="since">The earliest creation time, by the author's clock.</param>
    /// <param name="taskType">The task type, or null for all.</param>
    /// <param name="cancellationToken">Ends the stream.</param>
    public static async IAsyncEnumerable<Lesson> WatchLessonsAsync(
        this HyperspaceClient client,
        DateTimeOffset since,
        string? taskType = null,
        [EnumeratorCancellation] CancellationToken cancellationToken = default
    )
    {
        // Gossip delivers lessons out of order, so the request lists the newest IDs, and advances its time only to bound that list.
        List<(string Id, DateTimeOffset CreatedAt)> known = [];
        while (true)
        {
            var poll = new LessonsPoll(since, [.. known.Select(lesson => lesson.Id)], taskType, LessonWaitMs);
            foreach (var lesson in await client.CallAsync(poll, cancellationToken).ConfigureAwait(false))
            {
                known.Add((lesson.Id, lesson.CreatedAt));
                yield return lesson;
            }

            if (known.Count > LessonsPoll.MaxKnown)
            {
                known.Sort((a, b) => b.CreatedAt.CompareTo(a.CreatedAt));
                since = known[LessonsPoll.MaxKnown].CreatedAt.AddMilliseconds(1);
                known = known[..LessonsPoll.MaxKnown];
            }
        }
    }
}
