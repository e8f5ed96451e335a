using System.Runtime.CompilerServices;
using Hyperspace.Actors.Recursive;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;

namespace Hyperspace.Host.Endpoints.A2a;

/// <summary>Streams state changes of this peer's tasks.</summary>
/// <param name="actors">The peer's actors.</param>
/// <param name="tasks">The peer's tasks.</param>
/// <param name="files">The clients' files.</param>
internal sealed class TaskStateWatcher(PeerActors actors, PeerTasks tasks, BridgeFiles files)
{
    /// <summary>
    /// Yields a task's current state and then each change until the task ends. A slow reader can miss intermediate states but always receives the final state.
    /// </summary>
    /// <exception cref="A2aException">The task does not exist.</exception>
    public async IAsyncEnumerable<TaskView> WatchAsync(TaskId id, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var watch = actors.Outside.Watch();
        await foreach (var reply in tasks.WatchAsync(id, cancellationToken))
        {
            var view = reply.Value ?? throw A2aException.FromRefusal(reply.Refusal!);
            await watch(view);
            yield return await files.LoadContextAsync(await actors.AddPreviewAsync(view));
        }
    }
}
