using System.Net.WebSockets;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Keeps a model serving a table's session, and passes on its faults.</summary>
internal sealed class ModelConnection : IAsyncDisposable
{
    private readonly TaskCompletionSource<ServedModel> _served = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _listening;

    public ModelConnection(ApiClient api, RecursiveServeModel request) => _listening = ListenAsync(api, request);

    /// <summary>Completes when the model is ready, or fails with the peer's refusal.</summary>
    public Task<ServedModel> Served => _served.Task;

    public Action<ModelTrouble>? OnTrouble { get; set; }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _listening;
        _stop.Dispose();
    }

    private async Task ListenAsync(ApiClient api, RecursiveServeModel request)
    {
        var end = new CommandException("The peer has closed the model's connection. Repeat the command.");
        try
        {
            await foreach (var message in api.SubscribeAsync(request, [typeof(ModelTrouble)], _stop.Token))
            {
                if (message is ServedModel served)
                {
                    _served.TrySetResult(served);
                }
                else
                {
                    OnTrouble?.Invoke((ModelTrouble)message);
                }
            }
        }
        catch (Exception e) when (e is CommandException or WebSocketException or IOException or OperationCanceledException)
        {
            end = e as CommandException ?? end;
        }

        if (!_served.TrySetException(end) && !_stop.IsCancellationRequested)
        {
            OnTrouble?.Invoke(new(end.Message, Waits: false));
        }
    }
}
