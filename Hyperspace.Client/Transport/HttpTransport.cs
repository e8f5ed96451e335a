using System.Diagnostics;
using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Hyperspace.Client.Transport;

/// <summary>Reaches a peer through its socket, its loopback port or its remote listener.</summary>
internal sealed class HttpTransport : IPeerTransport
{
    private const int KeepAliveSeconds = 10;
    private const int KeepAliveProbes = 3;
    private static readonly TimeSpan DnsRefreshInterval = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(15);

    private readonly string _id = Guid.NewGuid().ToString("N");
    private readonly HyperspaceClientOptions _options;
    private readonly string _dataDirectory;
    private readonly PeerLocation? _configured;
    private readonly HttpClient _http;
    private readonly Lock _gate = new();
    private Task _starting = Task.CompletedTask;

    public HttpTransport(HyperspaceClientOptions options)
    {
        _options = options;
        _dataDirectory = Path.GetFullPath(options.DataDirectory ?? PeerLocation.DefaultDataDirectory);
        _configured = PeerLocation.FromOptions(options);

        // A remote peer's certificate replaces the listener's proof, which cannot pass a proxy.
        (Route, _http) = _configured?.Url.Scheme switch
        {
            null => (PeerRoute.DataDirectory, LocalConnection.CreateHttpClient(_dataDirectory, Timeout.InfiniteTimeSpan)),
            "http" => (PeerRoute.LocalUrl, LocalConnection.CreateHttpClient(null, Timeout.InfiniteTimeSpan)),
            _ => (PeerRoute.Https, CreateRemoteClient()),
        };
    }

    public PeerRoute Route { get; }

    private string Remedy =>
        _configured is null
            ? "Run 'hyperspace status' to check that the peer is running."
            : "Check the URL and the token. A remote peer's URL starts with https.";

    public async Task<JsonNode> CallAsync(PreparedCall call, CancellationToken cancellationToken)
    {
        using var response = await PostAsync(call, "application/json", cancellationToken).ConfigureAwait(false);
        return (
            await ReadAsync(async () => JsonNode.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false)))
                .ConfigureAwait(false)
        )!;
    }

    public async IAsyncEnumerable<JsonNode> StreamAsync(PreparedCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var response = await PostAsync(call, "application/x-ndjson", cancellationToken).ConfigureAwait(false);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false));
        while (await ReadAsync(ReadLineAsync).ConfigureAwait(false) is { } message)
        {
            yield return message;
        }

        async Task<JsonNode?> ReadLineAsync() => await lines.ReadLineAsync(cancellationToken).ConfigureAwait(false) is { } line ? JsonNode.Parse(line) : null;
    }

    /// <summary>Makes one attempt at a file's transfer.</summary>
    public async Task TransferAsync(FileTransfer transfer, CancellationToken cancellationToken)
    {
        using var request = transfer.CreateRequest();
        request.Options.Set(SilenceHandler.PendingBytes, transfer.MaxSize);
        try
        {
            using var response = await SendAsync(request, "files", cancellationToken).ConfigureAwait(false);
            await transfer.CompleteAsync(response, cancellationToken).ConfigureAwait(false);
        }
        catch (NoResponseException)
        {
            transfer.ThrowIfSourceFailed();
            throw;
        }
    }

    public void Dispose() => _http.Dispose();

    private static HttpClient CreateRemoteClient()
    {
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            PooledConnectionLifetime = DnsRefreshInterval,
            ConnectTimeout = DialTimeout,
            ConnectCallback = ConnectAsync,
        };
        return new(new SilenceHandler(handler, ClientConnection.Clock)) { Timeout = Timeout.InfiniteTimeSpan };
    }

    // The probes find a vanished machine during a file's transfer, which may be silent for long.
    private static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(context.DnsEndPoint, cancellationToken).ConfigureAwait(false);
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, KeepAliveProbes);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private async Task<JsonNode?> ReadAsync(Func<Task<JsonNode?>> read)
    {
        try
        {
            return await read().ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or HttpRequestException or JsonException)
        {
            throw new NoResponseException(AttemptFailure.Lost, $"The peer's response is incomplete ({e.Message}). {Remedy}", e);
        }
    }

    private async Task<HttpResponseMessage> PostAsync(PreparedCall call, string accept, CancellationToken cancellationToken)
    {
        using var message = new HttpRequestMessage(HttpMethod.Post, "rpc");

        // JsonContent sets no content length, so the request would be chunked and the final chunk would need an extra packet.
        message.Content = new ByteArrayContent(call.Json) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } };
        message.Headers.Accept.ParseAdd(accept);
        return await SendAsync(message, call.Method, cancellationToken).ConfigureAwait(false);
    }

    private async Task<HttpResponseMessage> SendAsync(HttpRequestMessage message, string name, CancellationToken cancellationToken)
    {
        var peer = await FindPeerAsync(cancellationToken).ConfigureAwait(false);
        message.RequestUri = new Uri(peer.Url, message.RequestUri!);
        message.Headers.Authorization = new AuthenticationHeaderValue("Bearer", peer.Token);
        if (Route != PeerRoute.Https)
        {
            message.Headers.Add(HyperspaceClientOptions.ClientHeader, _id);
            message.Headers.Add(HyperspaceClientOptions.ProjectHeader, Uri.EscapeDataString(Path.GetFullPath(_options.Folder ?? ".")));
        }

        try
        {
            var response = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, cancellationToken).ConfigureAwait(false);
            using var failed = response.IsSuccessStatusCode ? null : response;
            if (response.Headers.WwwAuthenticate.Count > 0 && Route == PeerRoute.Https)
            {
                const string Advice = "Set HYPERSPACE_TOKEN to a remote token from 'hyperspace token create NAME --remote'.";
                throw new HyperspaceException($"The peer at {peer.Url} rejected the token. {Advice}", "UNAUTHORIZED");
            }

            var isFinal = response.StatusCode is not HttpStatusCode.TooManyRequests;
            return isFinal && await FileTransfer.ReadRefusalAsync(response, cancellationToken).ConfigureAwait(false) is { } refusal
                ? throw refusal
                : response.EnsureSuccessStatusCode();
        }
        catch (HttpRequestException e)
        {
            throw Classify(e, $"The {name} request to the peer at {peer.Url} failed");
        }
        catch (OperationCanceledException e) when (e.InnerException is TimeoutException)
        {
            throw new NoResponseException(AttemptFailure.Unreachable, $"Connecting to the peer at {peer.Url} timed out. {Remedy}", e);
        }
    }

    private Exception Classify(HttpRequestException error, string subject)
    {
        var isHandshake = error.HttpRequestError == HttpRequestError.SecureConnectionError;
        var isUnsent = isHandshake || error.HttpRequestError is HttpRequestError.ConnectionError or HttpRequestError.NameResolutionError;
        var remedy = error.StatusCode >= HttpStatusCode.InternalServerError ? "The peer is down or restarting. Check its status and any proxy's log." : Remedy;
        var text = $"{subject} ({(isHandshake ? error.GetBaseException() : error).Message}). {remedy}";
        return error.StatusCode switch
        {
            // A peer cannot prove that it knows a revoked token.
            null when _configured is not null && error.GetBaseException() is UnauthorizedAccessException => new HyperspaceException(
                text,
                "UNAUTHORIZED",
                error
            ),
            null when error.InnerException is AuthenticationException => new HyperspaceException(text, HyperspaceException.NoPeer, error),
            null when isUnsent => new NoResponseException(AttemptFailure.Unreachable, text, error),
            HttpStatusCode.Unauthorized => new HyperspaceException(text, "UNAUTHORIZED", error),
            HttpStatusCode.TooManyRequests => new NoResponseException(AttemptFailure.Busy, $"{subject}: the token has too many requests. Use more tokens."),
            HttpStatusCode.ServiceUnavailable => new NoResponseException(AttemptFailure.Unreachable, text, error),
            HttpStatusCode.GatewayTimeout => new NoResponseException(AttemptFailure.Unanswered, text, error),
            < HttpStatusCode.InternalServerError => new HyperspaceException(text, "REFUSED", error),
            _ => new NoResponseException(AttemptFailure.Lost, text, error),
        };
    }

    private async Task<PeerLocation> FindPeerAsync(CancellationToken cancellationToken)
    {
        if ((_configured ?? ReadLocation()) is { } peer)
        {
            return peer;
        }

        if (_options.Autostart)
        {
            lock (_gate)
            {
                _starting = _starting.IsCompleted ? StartPeerAsync() : _starting;
            }

            await _starting.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        const string Advice = "Start a peer with 'hyperspace start --detach', or set the Autostart option.";
        return ReadLocation() ?? throw new NoResponseException(AttemptFailure.NoAddress, $"No peer is running in {_dataDirectory}. {Advice}");
    }

    private PeerLocation? ReadLocation()
    {
        try
        {
            return PeerLocation.Read(_dataDirectory);
        }
        catch (Exception e) when (e is IOException or UriFormatException)
        {
            // The peer writes the files when it starts, and deletes one when it stops.
            throw new NoResponseException(AttemptFailure.Unreachable, $"Cannot read the peer's address ({e.Message}). {Remedy}", e);
        }
    }

    private async Task StartPeerAsync()
    {
        var start = new ProcessStartInfo(_options.Command, ["start", "--autostart", "--detach", "--data", _dataDirectory])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardErrorEncoding = System.Text.Encoding.UTF8,
        };
        Process? process;
        try
        {
            process = Process.Start(start);
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            throw new HyperspaceException(
                $"Failed to start '{_options.Command}' ({e.Message}). Install the program, or set the Command option to its path.",
                HyperspaceException.NoPeer,
                e
            );
        }

        using (process)
        {
            var errors = process!.StandardError.ReadToEndAsync();
            await process.StandardOutput.ReadToEndAsync().ConfigureAwait(false);
            await process.WaitForExitAsync().ConfigureAwait(false);
            if (process.ExitCode != 0)
            {
                throw new HyperspaceException((await errors.ConfigureAwait(false)).Trim(), HyperspaceException.NoPeer);
            }
        }
    }
}
