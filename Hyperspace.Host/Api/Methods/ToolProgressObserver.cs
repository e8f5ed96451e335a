using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Routes the progress that a tool reports during <c>tool.invoke</c> to a client or an in-process callback.</summary>
internal static class ToolProgressObserver
{
    private static readonly AsyncLocal<Action<ToolProgress>?> InProcess = new();

    /// <summary>Runs an operation, and passes the progress of its in-process <c>tool.invoke</c> calls to a callback.</summary>
    public static async Task<T> ObserveAsync<T>(Action<ToolProgress> onProgress, Func<Task<T>> operation)
    {
        InProcess.Value = onProgress;
        return await operation();
    }

    /// <summary>Returns the callback for a call's progress reports, or null if the caller did not request them.</summary>
    /// <exception cref="JsonRpcException">The caller requested notifications on a connection that cannot carry them.</exception>
    public static Action<ToolProgress>? Find(string? progressId, INotificationSink? client)
    {
        if (progressId is null)
        {
            return InProcess.Value;
        }

        if (client is null)
        {
            throw JsonRpcException.BadParams("'progressId' requires the WebSocket (/ws) or an NDJSON response. The tool was not called.");
        }

        return progress => client.TryNotify(new Dto.InvocationProgress(progressId, progress.Progress, progress.Total, progress.Message));
    }
}
