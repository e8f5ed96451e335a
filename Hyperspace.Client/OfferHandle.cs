using System.Collections.Concurrent;
using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;
using Hyperspace.Client.Transport;

namespace Hyperspace.Client;

/// <summary>An offered tool or worker. It shares the work with other clients' offers of its name, and reconnects for as long as its peer is down.</summary>
public sealed class OfferHandle : IAsyncDisposable
{
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan DrainMargin = TimeSpan.FromSeconds(2);

    private readonly HyperspaceClient _client;
    private readonly OfferedService _service;
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<string, RunningWork> _running = new(StringComparer.Ordinal);
    private volatile string? _connectionId;
    private volatile bool _isConnected;
    private volatile HyperspaceException? _outage;

    internal OfferHandle(HyperspaceClient client, OfferedService service)
    {
        _client = client;
        _service = service;

        // Handlers must not inherit the trace or the logging scope of the code that made the offer.
        using (ExecutionContext.SuppressFlow())
        {
            Completion = Task.Run(() => ServeAsync(_stop.Token));
        }
    }

    /// <summary>The tool ID, in the form PEER/NAME.</summary>
    public string ToolId { get; private set; } = "";

    /// <summary>A description of who can call the tool, and of how to publish it.</summary>
    public string Access { get; private set; } = "";

    /// <summary>Completes when this offer stops serving. Fails with a <see cref="HyperspaceException"/> if the peer ends the offer.</summary>
    public Task Completion { get; }

    /// <summary>The time for which disposal lets running work finish, up to ten minutes. Then calls are refunded, and tasks go to another worker.</summary>
    public TimeSpan DrainTimeout { get; set; }

    internal string Name => _service.Name;

    internal bool IsConnected => _isConnected;

    /// <summary>The error that ended the offer or keeps it from registering, or null.</summary>
    internal Exception? Failure => Completion.Exception?.InnerException ?? _outage;

    /// <summary>Completes at the first registration, and fails if the peer rejects it.</summary>
    internal Task Registration => Task.WhenAny(_registered.Task, Completion).Unwrap();

    /// <summary>Stops accepting work, and lets running work finish. The peer withdraws the tool unless another offer serves it.</summary>
    public ValueTask DisposeAsync() => new(CloseAsync(DrainTimeout));

    internal void Abort() => _stop.Cancel();

    /// <summary>Ends the offer after its running work, or after a timeout. It never fails.</summary>
    internal async Task CloseAsync(TimeSpan timeout)
    {
        var drain = ToolDrain.Create("", timeout);
        using (ClientConnection.Clock.CreateTimer(_ => Abort(), null, TimeSpan.FromMilliseconds(drain.TimeoutMs) + DrainMargin, Timeout.InfiniteTimeSpan))
        {
            await DrainAsync(drain, _stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Abort();
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Waits for the first registration, and ends the offer if there is none within the connect timeout.</summary>
    internal async Task WaitForRegistrationAsync(CancellationToken cancellationToken)
    {
        var start = ClientConnection.Clock.GetTimestamp();
        try
        {
            var registration = Registration.WaitAsync(cancellationToken);
            while (
                await Task.WhenAny(registration, Task.Delay(ReconnectDelay, ClientConnection.Clock, CancellationToken.None)).ConfigureAwait(false)
                != registration
            )
            {
                if (_outage is { } outage && ClientConnection.Clock.GetElapsedTime(start) >= _client.Connection.ConnectTimeout)
                {
                    throw outage;
                }
            }

            await registration.ConfigureAwait(false);
            ObjectDisposedException.ThrowIf(!_registered.Task.IsCompleted, _client);
        }
        catch
        {
            Abort();
            throw;
        }
    }

    // The connection can change during a drain, as when a cluster restarts at the same time.
    private async Task DrainAsync(ToolDrain drain, CancellationToken stop)
    {
        while (_isConnected || _running.Values.Any(work => !work.IsParked))
        {
            if (_isConnected && _connectionId is { } id)
            {
                Task request = _client.CallBrieflyAsync(drain with { ConnectionId = id }, stop);
                await request.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (request.IsCompletedSuccessfully && _isConnected && id == _connectionId)
                {
                    return;
                }
            }

            await Task.Delay(ReconnectDelay, ClientConnection.Clock, stop).ConfigureAwait(false);
        }
    }

    private async Task ServeAsync(CancellationToken stop)
    {
        try
        {
            while (true)
            {
                await ListenAsync(stop).ConfigureAwait(false);
                await Task.Delay(ReconnectDelay, ClientConnection.Clock, stop).ConfigureAwait(false);
            }
        }
        catch (Exception) when (stop.IsCancellationRequested)
        {
            // The offer or its client was disposed.
        }
        catch (HyperspaceException e) when (_registered.Task.IsCompleted)
        {
            _client.Log.OfferEnded(Name, e.Message);
            throw;
        }
        finally
        {
            _isConnected = false;
            _running.Keys.ToList().ForEach(Drop);
        }
    }

    private async Task ListenAsync(CancellationToken stop)
    {
        try
        {
            await foreach (var message in _client.Connection.StreamAsync(BeginConnection, ClientConnection.BriefConnectTimeout, stop).ConfigureAwait(false))
            {
                OnMessage(message);
            }
        }
        catch (HyperspaceException e) when (IsOutage(e.Code))
        {
            if (_outage is null)
            {
                _client.Log.OfferWaiting(Name, e.Message);
            }

            _outage = e;
        }
    }

    private bool IsOutage(string? code) =>
        _registered.Task.IsCompleted
            ? code is not ("UNAUTHORIZED" or "OPERATION_DENIED" or "INVALID_PARAMS" or "CONFLICT")
            : code is HyperspaceException.NoPeer or HyperspaceException.ConnectionLost or "RATE_LIMITED" or "TIMEOUT" or "JOURNAL_FAILED" or "INTERNAL";

    private IRequest BeginConnection()
    {
        _isConnected = false;
        _running.Values.ToList().ForEach(work => work.OnConnectionLost());
        return _service.Terms is ToolServe tool ? tool with { Resumes = _connectionId, Running = [.. _running.Keys] } : _service.Terms;
    }

    private void OnMessage(PeerMessage message)
    {
        switch (message.Method)
        {
            case null:
                (ToolId, _, Access, _connectionId) = message.Read<ToolOffer>();
                _isConnected = true;
                _outage = null;
                _client.Log.Serving(ToolId, Access);
                _registered.TrySetResult();
                break;
            case "tool.request":
                _ = RunAsync(new(message.Read<AssignedCall>(), Task: null));
                break;
            case "recursive.task":
                _ = RunAsync(new(Call: null, new(_client, message.Read<AssignedTask>())));
                break;
            case "tool.cancelled":
                Drop(message.Read<CancelledCall>().CallId);
                break;
            case "recursive.cancelled":
                Drop(message.Read<CancelledTask>().TaskId);
                break;
        }
    }

    private async Task RunAsync(AssignedWork assignment)
    {
        var work = new RunningWork(_client, _service, assignment);
        var known = _running.GetOrAdd(assignment.Id, work);
        if (known != work)
        {
            known.OnRedelivered();
            return;
        }

        await work.RunAsync().ConfigureAwait(false);
        _running.TryRemove(new(assignment.Id, work));
    }

    private void Drop(string id)
    {
        _running.TryRemove(id, out var work);
        work?.Cancel();
    }
}
