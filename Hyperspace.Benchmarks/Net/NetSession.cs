using System.Text.Json;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Benchmarks.Net;

/// <summary>
/// Reads commands, runs them concurrently and writes a response for each. The session ends at the end of input, on <c>quit</c>, or on cancellation.
/// </summary>
internal sealed class NetSession(NetPeer peer, NetOutput output)
{
    /// <summary>The maximum length of an input line, in bytes. This fits the largest gossip message in base64, with headroom.</summary>
    public const int MaxLineBytes = 2 << 20;

    /// <summary>The maximum number of commands in flight. Further commands are rejected.</summary>
    public const int MaxInFlightCommands = 256;

    // A script that pipes in a few commands still needs their responses, but a parent that crashed does not, so the wait is short.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(60);

    private static readonly List<string> Fields = [.. NetJson.Lines.NetRequest.Properties.Where(p => !p.IsExtensionData).Select(p => p.Name)];

    private readonly NetCommandDispatcher _commands = new(peer, output);
    private readonly Lock _gate = new();
    private readonly HashSet<Task> _running = [];
    private readonly TaskCompletionSource<NetRequest?> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _stop = new();

    /// <summary>
    /// Writes the peer's listen addresses and serves commands until the session ends. When the input ends, running commands get a few seconds to finish. The
    /// <c>quit</c> command instead cancels them immediately.
    /// </summary>
    public async Task RunAsync(Stream input, CancellationToken cancellationToken)
    {
        output.Write(
            new ListeningEvent(peer.Switch.LocalPeer.ToString(), [.. peer.Switch.ListenAddresses.Select(a => a.WithPeer(peer.Switch.LocalPeer).ToString())])
        );

        // Use a dedicated thread, because console reads block even through the async API.
        new Thread(() => Read(input)) { IsBackground = true, Name = "stdin" }.Start();
        NetRequest? quit;
        await using (cancellationToken.Register(() => _ended.TrySetResult(null)))
        {
            quit = await _ended.Task;
        }

        if (quit is null && !cancellationToken.IsCancellationRequested)
        {
            await Task.WhenAny(Task.WhenAll(GetInFlightCommands()), Task.Delay(DrainTimeout, RealTime.Clock, cancellationToken));
        }

        await _stop.CancelAsync();
        await Task.WhenAll(GetInFlightCommands());
        _commands.Dispose();
        if (quit is not null)
        {
            output.Write(new NetReply { Id = quit.Id });
        }
    }

    private void Read(Stream input)
    {
        try
        {
            foreach (var line in BoundedLineReader.Read(input, MaxLineBytes))
            {
                if (Parse(line) is not { } request)
                {
                    continue;
                }

                if (request.Cmd == "quit")
                {
                    _ended.TrySetResult(request);
                    return;
                }

                Start(request);
            }
        }
        catch (IOException)
        {
            // Treat a read error as the end of input.
        }

        _ended.TrySetResult(null);
    }

    private NetRequest? Parse(byte[]? line)
    {
        if (line is null)
        {
            output.Write(new FailureReply($"The line exceeds {MaxLineBytes} bytes and was skipped."));
            return null;
        }

        try
        {
            StrictJson.Validate(line);
            var request = JsonSerializer.Deserialize(line, NetJson.Lines.NetRequest);
            if (request is null)
            {
                output.Write(new FailureReply("The line is JSON null. Send a JSON object with id and cmd."));
            }
            else if (request.Unknown is { } unknownFields && NameSuggestions.Validate(unknownFields.Keys, Fields, "field") is { } unknown)
            {
                output.Write(new FailureReply(unknown) { Id = request.Id });
            }
            else
            {
                return request;
            }
        }
        catch (JsonException e)
        {
            output.Write(
                new FailureReply(
                    e.Path is ['$', '.', .. var field]
                        ? $"{field}: the value has the wrong type."
                        : "The line is not a JSON object. Send a JSON object with id and cmd."
                )
                {
                    Id = ReadId(line),
                }
            );
        }

        return null;
    }

    /// <summary>Reads the request id from an input line that is valid JSON but has a field of the wrong type. Returns null if there is no id.</summary>
    private static JsonElement? ReadId(byte[] line)
    {
        try
        {
            using var document = StrictJson.Parse(line);
            return document.RootElement.ValueKind == JsonValueKind.Object && document.RootElement.TryGetProperty("id", out var id) ? id.Clone() : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private void Start(NetRequest request)
    {
        lock (_gate)
        {
            if (_running.Count >= MaxInFlightCommands)
            {
                output.Write(
                    new FailureReply($"Too many commands in flight; the maximum is {MaxInFlightCommands}. Wait for a response before sending another command.")
                    {
                        Id = request.Id,
                    }
                );
                return;
            }

            var running = Task.Run(() => ExecuteAsync(request));
            _running.Add(running);
            running.ContinueWith(OnCommandCompleted, TaskScheduler.Default);
        }
    }

    private void OnCommandCompleted(Task task)
    {
        lock (_gate)
        {
            _running.Remove(task);
        }
    }

    private List<Task> GetInFlightCommands()
    {
        lock (_gate)
        {
            return [.. _running];
        }
    }

    private async Task ExecuteAsync(NetRequest request)
    {
        // A publish command ends after its last message, so it has no default timeout.
        using var timeout = request switch
        {
            { TimeoutMs: { } ms } => new CancellationTokenSource(TimeSpan.FromMilliseconds(Math.Max(ms, 1)), RealTime.Clock),
            { Cmd: "publish" } => new CancellationTokenSource(),
            _ => new CancellationTokenSource(DefaultTimeout, RealTime.Clock),
        };
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, _stop.Token);
        NetReply reply;
        try
        {
            reply = await _commands.RunAsync(request, linked.Token);
        }
        catch (OperationCanceledException)
        {
            reply = new FailureReply(_stop.IsCancellationRequested ? "The peer is shutting down." : $"{request.Cmd} timed out. Increase timeoutMs.");
        }
        catch (Exception e) when (e is NetRequestException or IOException or FormatException or ArgumentException or PublishRejectedException)
        {
            reply = new FailureReply(e.Message);
        }
        catch (Exception e)
        {
            // This is a bug. Write the stack trace to stderr, fail this command and keep serving the others.
            await Console.Error.WriteLineAsync(e.ToString());
            reply = new FailureReply($"{request.Cmd} failed: {e.GetType().Name}: {e.Message}");
        }

        output.Write(reply with { Id = request.Id });
    }
}
