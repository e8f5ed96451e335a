using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Transport;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Api;

/// <summary>A JSON-RPC client for the local API of a running peer.</summary>
internal sealed class ApiClient : IHyperspaceApi, IHyperspaceFiles, IDisposable
{
    /// <summary>The variable with which a person lets a script act for them, by setting it to 1. It has no effect in a coding agent's shell.</summary>
    public const string GrantVariable = "HYPERSPACE_APPROVE";

    /// <summary>The variables that coding agents set in their shells.</summary>
    public static readonly string[] AgentVariables = KnownClients.ShellVariables;

    private readonly HttpClient _http;
    private int _lastId;

    /// <summary>Creates a client for the API at the specified address.</summary>
    /// <param name="api">The base address of the API, with a trailing slash.</param>
    /// <param name="token">The bearer token.</param>
    /// <param name="timeout">The timeout per call. The default is 11 minutes, because a tool call can take up to 10 minutes.</param>
    /// <param name="dataDirectory">The directory with the peer's socket, or null to connect to the address.</param>
    public ApiClient(Uri api, string token, TimeSpan? timeout = null, string? dataDirectory = null)
        : this(LocalConnection.CreateHttpClient(dataDirectory, timeout ?? TimeSpan.FromMinutes(11)), api, token) { }

    /// <summary>Creates a client that owns the specified HTTP client.</summary>
    public ApiClient(HttpClient http, Uri api, string token)
    {
        _http = http;
        _http.BaseAddress = api;
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);
        foreach (var (name, value) in ScopeHeaders.Where(header => !http.DefaultRequestHeaders.Contains(header.Name)))
        {
            _http.DefaultRequestHeaders.Add(name, value);
        }
    }

    /// <summary>The headers that select the scope of the command's calls.</summary>
    public static IReadOnlyList<(string Name, string Value)> ScopeHeaders
    {
        get => CommandEnvironment.Current.ScopeHeaders;
        private set => CommandEnvironment.Current.ScopeHeaders = value;
    }

    /// <summary>The API's address and bearer token.</summary>
    public (Uri Url, string Token) Address => (_http.BaseAddress!, _http.DefaultRequestHeaders.Authorization!.Parameter!);

    /// <summary>Makes all calls of this process use the scope of its working directory, or of a named circle.</summary>
    /// <param name="circle">The circle's name, or null for the project's.</param>
    /// <param name="user">The kind of caller to report, or null for <see cref="User"/>.</param>
    public static void UseProject(string? circle, CallerKind? user = null)
    {
        var name = (user ?? User) switch
        {
            CallerKind.Person => "person",
            CallerKind.Program => "program",
            _ => "agent",
        };

        // A deleted working directory has no path. The peer treats a relative path as an unknown project.
        var folder = Directory.Exists(".") ? Terminal.Folder : ".";
        ScopeHeaders =
        [
            (HyperspaceClientOptions.ProjectHeader, Uri.EscapeDataString(folder)),
            (RequestScope.CircleHeader, Uri.EscapeDataString(circle ?? "")),
            (RequestScope.UserHeader, name),
            (RequestScope.OnBehalfOfHeader, $"{RequestScope.ReadWorkCaller(Terminal.GetVariable(HyperspaceClientOptions.OnBehalfOfVariable))}"),
        ];
    }

    /// <summary>The kind of caller that runs the command. Without a terminal or a grant, it is not a person.</summary>
    public static CallerKind User
    {
        get
        {
            if (AgentVariables.Any(name => Terminal.GetVariable(name) is { Length: > 0 }))
            {
                return CallerKind.CodingAgent;
            }

            var hasTerminal = !Terminal.IsInputRedirected && !Terminal.IsErrorRedirected;
            return hasTerminal || Terminal.GetVariable(GrantVariable) == "1" ? CallerKind.Person : CallerKind.Program;
        }
    }

    /// <summary>Makes this client's calls use the scope of another folder. Returns the client.</summary>
    public ApiClient InProject(string folder)
    {
        _http.DefaultRequestHeaders.Remove(HyperspaceClientOptions.ProjectHeader);
        _http.DefaultRequestHeaders.Add(HyperspaceClientOptions.ProjectHeader, Uri.EscapeDataString(folder));
        return this;
    }

    /// <summary>Connects a WebSocket to <c>/ws</c>.</summary>
    public Task ConnectAsync(ClientWebSocket socket, CancellationToken cancellationToken) =>
        socket.ConnectAsync(new UriBuilder(Address.Url) { Scheme = "ws", Path = "/ws" }.Uri, _http, cancellationToken);

    /// <summary>Calls a method over a WebSocket, and returns its result and the notifications of the given record types until it closes.</summary>
    public async IAsyncEnumerable<object> SubscribeAsync<TResult>(
        IRequest<TResult> request,
        Type[] notifications,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        using var socket = new ClientWebSocket();
        await ConnectAsync(socket, cancellationToken);
        var call = FormatCall(GetMethod(request.GetType()), JsonSerializer.Serialize<object>(request, ApiJson.Options));
        await socket.SendAsync(Encoding.UTF8.GetBytes(call), WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
        while (true)
        {
            using var bytes = new MemoryStream();
            await using var stream = WebSocketStream.CreateReadableMessageStream(socket);
            await stream.CopyToAsync(bytes, cancellationToken);
            if (socket.State != WebSocketState.Open)
            {
                yield break;
            }

            using var message = StrictJson.Parse(bytes.ToArray());
            if (message.RootElement.FindString("method") is not { } method)
            {
                yield return GetResult(message.RootElement).Deserialize<TResult>(ApiJson.Options)!;
            }
            else if (Array.Find(notifications, type => type.GetCustomAttribute<NotificationAttribute>()!.Name == method) is { } known)
            {
                yield return message.RootElement.GetProperty("params").Deserialize(known, ApiJson.Options)!;
            }
        }
    }

    /// <summary>Returns the location of the ready peer that uses a data directory, or null if none responds within two seconds.</summary>
    /// <remarks>A killed peer leaves its URL behind, and another peer or another program may have taken the port since.</remarks>
    public static async Task<PeerLocation?> FindReadyPeerAsync(string dataDirectory, CancellationToken cancellationToken)
    {
        try
        {
            if (PeerLocation.Read(dataDirectory) is not { } peer)
            {
                return null;
            }

            using var client = new ApiClient(peer.Url, peer.Token, TimeSpan.FromSeconds(2), dataDirectory);
            using var ready = await client._http.GetAsync("readyz?started", cancellationToken);
            return ready.IsSuccessStatusCode ? peer : null;
        }
        catch (Exception e)
            when (e is HttpRequestException or IOException or FormatException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested)
            )
        {
            return null;
        }
    }

    /// <summary>Creates a client for the running peer that uses the given data directory.</summary>
    /// <exception cref="CommandException">No peer is running on the directory, or its address and token files cannot be read.</exception>
    public static ApiClient ForDataDirectory(string dataDirectory, TimeSpan? timeout = null)
    {
        try
        {
            if (PeerLocation.Read(dataDirectory) is not { } peer)
            {
                throw new CommandException(
                    $"No peer is running on {dataDirectory}. Start one with 'hyperspace start --data {dataDirectory}', or specify another directory "
                        + "with --data."
                );
            }

            return new ApiClient(peer.Url, peer.Token, timeout, dataDirectory);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            throw new CommandException(
                $"Cannot read the peer's API address and token ({PeerLocation.UrlFileName} and {PeerLocation.TokenFileName} in {dataDirectory}): {e.Message}"
            );
        }
    }

    /// <summary>Calls the API method of a request record.</summary>
    /// <exception cref="CommandException">The peer is unreachable or returned an error.</exception>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        // A request without members does not need the serializer, which is slow to start.
        var type = request.GetType();
        var parameters = type.GetProperties().Length == 0 ? "{}" : JsonSerializer.Serialize(request, type, ApiJson.Options);
        using var reply = await SendAsync(GetMethod(type), parameters, cancellationToken);
        return ReadResult<TResult>(reply.RootElement);
    }

    /// <summary>Sends calls in one batch. The peer starts them in order, and runs them concurrently.</summary>
    /// <returns>A completed task for each call, with its result or its <see cref="CommandException"/>.</returns>
    public async Task<Task<TResult>[]> CallBatchAsync<TResult>(IReadOnlyList<(string Method, string Parameters)> calls, CancellationToken cancellationToken)
    {
        try
        {
            var body = $"[{string.Join(',', calls.Select(call => FormatCall(call.Method, call.Parameters)))}]";
            using var replies = await PostAsync(calls[0].Method, body, cancellationToken);

            // The peer replies in the order of the calls, or with one error for the whole batch.
            var root = replies.RootElement;
            var results = calls.Select((call, i) => ReadAsync(root.ValueKind == JsonValueKind.Array ? root[i] : root, call.Parameters)).ToArray();
            await ((Task)Task.WhenAll(results)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return results;
        }
        catch (CommandException e)
        {
            return [.. calls.Select(_ => Task.FromException<TResult>(e))];
        }

        static async Task<TResult> ReadAsync(JsonElement reply, string parameters)
        {
            await PrintNoticesAsync(reply, parameters);
            return ReadResult<TResult>(reply);
        }
    }

    /// <summary>Returns the name of a request record's method.</summary>
    public static string GetMethod(Type request) => request.GetCustomAttribute<MethodAttribute>()!.Name;

    /// <summary>Calls an API method with named parameters. A null parameter counts as omitted.</summary>
    /// <exception cref="CommandException">The peer is unreachable or returned an error.</exception>
    public async Task<JsonNode?> CallAsync(string method, JsonObject? parameters = null, CancellationToken cancellationToken = default)
    {
        using var reply = await SendAsync(method, parameters?.ToJsonString(JsonText.Plain) ?? "{}", cancellationToken);
        return GetResult(reply.RootElement).Deserialize<JsonNode>();
    }

    /// <summary>Uploads the rest of a stream.</summary>
    /// <exception cref="CommandException">The peer is unreachable or refused the file.</exception>
    public async Task<StoredFile> UploadAsync(Stream content, string? name = null, string? mimeType = null, CancellationToken cancellationToken = default)
    {
        var upload = new FileUpload(content, name, mimeType);
        await TransferAsync(upload, cancellationToken);
        return upload.File!;
    }

    /// <summary>Copies a file to a stream.</summary>
    /// <exception cref="CommandException">The peer is unreachable or refused the file.</exception>
    public Task DownloadAsync(JsonElement file, Stream target, CancellationToken cancellationToken = default) =>
        TransferAsync(new FileDownload(StoredFile.From(file), target), cancellationToken);

    private async Task TransferAsync(FileTransfer transfer, CancellationToken cancellationToken)
    {
        try
        {
            using var request = transfer.CreateRequest();
            using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellationToken);
            if (await FileTransfer.ReadRefusalAsync(response, cancellationToken) is { } refusal)
            {
                throw refusal;
            }

            await ThrowIfFailedAsync(response, cancellationToken);
            await transfer.CompleteAsync(response, cancellationToken);
        }
        catch (HyperspaceException e)
        {
            throw new CommandException(e.Message, e.Code);
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or NoResponseException)
        {
            transfer.ThrowIfSourceFailed();
            throw CreateUnreachableError(e);
        }
    }

    private async Task ThrowIfFailedAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        if (!response.IsSuccessStatusCode)
        {
            var body = await response.Content.ReadAsStringAsync(cancellationToken);
            throw new CommandException($"The peer at {_http.BaseAddress} returned HTTP {(int)response.StatusCode}: {body}");
        }
    }

    private CommandException CreateUnreachableError(Exception cause) =>
        new($"Cannot reach the peer at {_http.BaseAddress} ({cause.Message}). Check that the peer is running.");

    private string FormatCall(string method, string parameters) =>
        $$"""{"jsonrpc":"2.0","id":{{Interlocked.Increment(ref _lastId)}},"method":"{{method}}","params":{{parameters}}}""";

    private static TResult ReadResult<TResult>(JsonElement reply) => (TResult)ResultReader.Read(GetResult(reply).Clone(), typeof(TResult))!;

    private static JsonElement GetResult(JsonElement reply)
    {
        if (reply.TryGetProperty("error", out var error))
        {
            throw new CommandException(error.FindString("message")!, error.FindMember("data")?.FindString("code"))
            {
                JsonRpcCode = error.FindMember("code")?.GetInt32(),
                IsUnavailable = error.FindMember("data")?.FindMember("unavailable") is not null,
            };
        }

        return reply.GetProperty("result");
    }

    private async Task<JsonDocument> SendAsync(string method, string parameters, CancellationToken cancellationToken)
    {
        var reply = await PostAsync(method, FormatCall(method, parameters), cancellationToken);
        await PrintNoticesAsync(reply.RootElement, parameters);
        return reply;
    }

    private async Task<JsonDocument> PostAsync(string method, string body, CancellationToken cancellationToken)
    {
        try
        {
            // JsonContent has no content length, so the request would be chunked and the final chunk would need an extra packet.
            using var content = new StringContent(body, new MediaTypeHeaderValue("application/json"));
            using var response = await _http.PostAsync("rpc", content, cancellationToken);
            await ThrowIfFailedAsync(response, cancellationToken);
            return StrictJson.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken));
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or JsonException)
        {
            // HttpClient can throw an unwrapped SocketException if the peer dies while the connection is being established.
            throw CreateUnreachableError(e);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CommandException(
                $"The peer at {_http.BaseAddress} did not respond to {method} within {_http.Timeout.TotalMinutes:0.##} min. Check the peer's log."
            );
        }
    }

    private static async Task PrintNoticesAsync(JsonElement reply, string parameters)
    {
        if (ScopeHeaders.Count > 0 && reply.FindString("notice") is { } notice && CommandEnvironment.Current.LastNotice != notice)
        {
            CommandEnvironment.Current.LastNotice = notice;
            await Terminal.Error.WriteLineAsync(notice);
        }

        // Printed here, so that no command can omit the report. A preview shows the redacted text itself.
        if (
            reply.FindMember("result")?.FindString("redacted") is { } report
            && StrictJson.ParseNode(parameters)!["preview"]?.GetValueKind() != JsonValueKind.True
        )
        {
            await Terminal.Error.WriteLineAsync(report);
        }
    }

    /// <summary>
    /// Runs a call in the specified session, or else in a temporary session with the given budget in USDC. Calls with the same idempotency key share one
    /// temporary session, which stays open until a call returns a result. A retry with a different budget gets a new session only if the shared session has
    /// ended or has too little budget left.
    /// </summary>
    public async Task<T> CallInSessionAsync<T>(
        string? sessionId,
        decimal budget,
        Func<string, Task<T>> call,
        CancellationToken cancellationToken,
        string? idempotencyKey = null
    )
    {
        if (sessionId is not null)
        {
            return await call(sessionId);
        }

        if (idempotencyKey is null)
        {
            return await CallAndEndSessionAsync(await BeginSessionAsync(budget, null, cancellationToken), call, endOnFailure: true);
        }

        string id;
        try
        {
            id = await BeginSessionAsync(budget, idempotencyKey, cancellationToken);
        }
        catch (CommandException e) when (e.Code == ErrorCodes.Conflict)
        {
            try
            {
                return await CallAndEndSessionAsync(StateMethods.DeriveSessionId(idempotencyKey), call, endOnFailure: false);
            }
            catch (CommandException failed) when (failed.Code is ErrorCodes.BudgetExceeded or ErrorCodes.SessionEnded)
            {
                id = await BeginSessionAsync(budget, $"{idempotencyKey} {budget}", cancellationToken);
            }
        }

        return await CallAndEndSessionAsync(id, call, endOnFailure: false);
    }

    private async Task<string> BeginSessionAsync(decimal budget, string? idempotencyKey, CancellationToken cancellationToken) =>
        (await CallAsync(new StateBegin(budget, IdempotencyKey: idempotencyKey), cancellationToken)).Id;

    private async Task<T> CallAndEndSessionAsync<T>(string id, Func<string, Task<T>> call, bool endOnFailure)
    {
        var hasResult = false;
        try
        {
            var result = await call(id);
            hasResult = true;
            return result;
        }
        finally
        {
            if (hasResult || endOnFailure)
            {
                await EndSessionAsync(id);
            }
        }
    }

    /// <summary>
    /// Ends a session. If that fails, the error is printed instead of thrown. An exception would hide the outcome of the call that was made in the session.
    /// </summary>
    private async Task EndSessionAsync(string id)
    {
        try
        {
            await CallAsync(new StateEnd(id), CancellationToken.None);
        }
        catch (CommandException e)
        {
            await Terminal.Error.WriteLineAsync($"Cannot end session {id}: {e.Message}");
        }
    }

    public void Dispose() => _http.Dispose();
}
