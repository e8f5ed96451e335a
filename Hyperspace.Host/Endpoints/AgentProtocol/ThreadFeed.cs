using System.Runtime.CompilerServices;
using System.Text.Json.Nodes;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Streams a thread's events across consecutive runs, regardless of which API started each run.</summary>
/// <param name="store">The thread store.</param>
/// <param name="threads">The thread operations, which provide a thread's runs.</param>
/// <param name="runs">The run operations, which provide a thread's state before a run.</param>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="watch">The watcher that reports task changes.</param>
/// <param name="time">The clock.</param>
internal sealed class ThreadFeed(ThreadStore store, ProtocolThreads threads, ProtocolRuns runs, AgentTasks tasks, TaskWatch watch, TimeProvider time)
{
    /// <summary>Yields the events of a thread's runs in the same format as the stream of a single run.</summary>
    public async IAsyncEnumerable<(string Event, JsonNode Data)> NewsAsync(string threadId, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var run in RunsAsync(threadId, null, cancellationToken))
        {
            await foreach (var news in runs.StreamAsync(run, RunRequest.ModesOf(null), cancellationToken))
            {
                yield return news;
            }
        }
    }

    /// <summary>Yields the events of a thread's runs that match a filter.</summary>
    public async IAsyncEnumerable<ThreadEvent> EventsAsync(string threadId, EventFilter wanted, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var happened in EventsAsync(threadId, wanted.Since, cancellationToken))
        {
            if (wanted.Takes(happened))
            {
                yield return happened;
            }
        }
    }

    private async IAsyncEnumerable<ThreadEvent> EventsAsync(string threadId, long? since, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var run in RunsAsync(threadId, since, cancellationToken))
        {
            var before = await runs.BeforeAsync(run, cancellationToken);
            foreach (var happened in RunEvents.Begun(run, before))
            {
                yield return happened;
            }

            string? said = null;
            await foreach (var now in watch.WatchAsync(run.Id, cancellationToken))
            {
                if (now.EndedAt is not null)
                {
                    foreach (var happened in RunEvents.Ended(now, before))
                    {
                        yield return happened;
                    }
                }
                else if (now.Steps.Select(s => s.Progress).LastOrDefault(p => p is not null) is { } progress && progress != said)
                {
                    said = progress;
                    yield return RunEvents.Said(now, progress, time.GetUtcNow());
                }
            }
        }
    }

    // Yields the latest run and every later run. With a sequence number, also yields earlier runs that have events after it.
    private async IAsyncEnumerable<TaskView> RunsAsync(string threadId, long? since, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        HashSet<TaskId>? told = null;
        while (store.Find(threadId) is { } thread)
        {
            var next = tasks.NextAsync();
            var all = await threads.RunsAsync(thread, await tasks.EntriesAsync(cancellationToken), cancellationToken);
            told ??= [.. all.SkipLast(1).Where(run => since is null || RunEvents.LastPlaceOf(run) <= since).Select(run => run.Id)];
            foreach (var run in all.Where(run => told.Add(run.Id)))
            {
                yield return run;
            }

            await next.WaitAsync(cancellationToken);
        }
    }
}
