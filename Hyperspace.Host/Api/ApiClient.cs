using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Api;

/// <summary>Calls a running peer's local API.</summary>
internal sealed class ApiClient : IDisposable
{
    private readonly HttpClient _http;
    private int _lastId;

    /// <summary>A client of the API at an address.</summary>
    /// <param name="api">The address, with a slash at its end.</param>
    /// <param name="token">The bearer token.</param>
    /// <param name="timeout">How long a call may take; 11 minutes unless given, as the longest tool call takes 10.</param>
    public ApiClient(Uri api, string token, TimeSpan? timeout = null)
    {
        _http = new HttpClient { BaseAddress = api, Timeout = timeout ?? TimeSpan.FromMinutes(11) };
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);
    }

    /// <summary>The API's address and its token, for connections of another kind.</summary>
    public (Uri Url, string Token) Address => (_http.BaseAddress!, _http.DefaultRequestHeaders.Authorization!.Parameter!);

    /// <summary>The client of the peer that runs on a data directory.</summary>
    /// <exception cref="CommandException">No peer runs there, or its files cannot be read.</exception>
    public static ApiClient ForDataDirectory(string dataDirectory)
    {
        try
        {
            return PeerLocation.Read(dataDirectory) is { } peer
                ? new ApiClient(peer.Url, peer.Token)
                : throw new CommandException(
                    $"No peer runs on {dataDirectory}; start one with 'hyperspace start --data {dataDirectory}', or name another directory with --data."
                );
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            throw new CommandException(
                $"{PeerLocation.UrlFileName} and {PeerLocation.TokenFileName} in {dataDirectory}, which tell where the peer's API is, "
                    + $"cannot be read: {e.Message}"
            );
        }
    }

    /// <summary>Calls a method with by-name parameters (null ones left out).</summary>
    /// <exception cref="CommandException">The peer cannot be reached, or answered with an error.</exception>
    public async Task<JsonNode?> CallAsync(string method, JsonObject? parameters = null, CancellationToken cancellationToken = default)
    {
        var request = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = Interlocked.Increment(ref _lastId),
            ["method"] = method,
            ["params"] = parameters ?? [],
        };
        JsonNode? reply;
        try
        {
            // Not JsonContent: without a length the request is chunked, and its end is a packet of its own.
            using var content = new StringContent(request.ToJsonString(), new MediaTypeHeaderValue("application/json"));
            using var response = await _http.PostAsync("rpc", content, cancellationToken);
            reply = response.IsSuccessStatusCode
                ? StrictJson.ParseNode(await response.Content.ReadAsStringAsync(cancellationToken))
                : throw new CommandException(
                    $"The peer at {_http.BaseAddress} answered {(int)response.StatusCode}: {await response.Content.ReadAsStringAsync(cancellationToken)}"
                );
        }
        catch (Exception e) when (e is HttpRequestException or SocketException or JsonException)
        {
            // The client lets a socket's error through when a peer dies while it is connected to.
            throw new CommandException($"The peer at {_http.BaseAddress} does not answer ({e.Message}); is it running?");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CommandException(
                $"The peer at {_http.BaseAddress} did not answer {method} within {_http.Timeout.TotalMinutes:0.##} min; look into its log."
            );
        }

        return reply?["error"] is { } error
            ? throw new CommandException(error["message"]!.GetValue<string>(), error["data"]?["code"]?.GetValue<string>())
            : reply?["result"]?.DeepClone();
    }

    /// <summary>
    /// Calls in a session: the one given, or one of its own that is begun with a budget in USDC and ended. The same idempotency key gets the
    /// same session, which stays open until the call was answered, so that it can be repeated; with another budget, when the first one did not do, a new one.
    /// </summary>
    public async Task<JsonNode?> InSessionAsync(
        string? given,
        string budget,
        Func<string, Task<JsonNode?>> call,
        CancellationToken cancellationToken,
        string? idempotencyKey = null
    )
    {
        if (given is not null)
        {
            return await call(given);
        }

        if (idempotencyKey is null)
        {
            return await InOwnSessionAsync(await BeginAsync(budget, null, cancellationToken), call, endsAnyhow: true);
        }

        string id;
        try
        {
            id = await BeginAsync(budget, idempotencyKey, cancellationToken);
        }
        catch (CommandException e) when (e.Code == ErrorCodes.Conflict)
        {
            try
            {
                return await InOwnSessionAsync(StateMethods.SessionIdOf(idempotencyKey), call, endsAnyhow: false);
            }
            catch (CommandException failed) when (failed.Code is ErrorCodes.BudgetExceeded or ErrorCodes.SessionEnded)
            {
                id = await BeginAsync(budget, $"{idempotencyKey} {budget}", cancellationToken);
            }
        }

        return await InOwnSessionAsync(id, call, endsAnyhow: false);
    }

    private async Task<string> BeginAsync(string budget, string? idempotencyKey, CancellationToken cancellationToken)
    {
        var terms = new JsonObject
        {
            ["budget"] = new JsonObject { ["max"] = budget },
            ["idempotencyKey"] = idempotencyKey,
        };
        return (await CallAsync("state.begin", terms, cancellationToken))!["id"]!.GetValue<string>();
    }

    private async Task<JsonNode?> InOwnSessionAsync(string id, Func<string, Task<JsonNode?>> call, bool endsAnyhow)
    {
        var isAnswered = false;
        try
        {
            var result = await call(id);
            isAnswered = true;
            return result;
        }
        finally
        {
            if (isAnswered || endsAnyhow)
            {
                await EndAsync(id);
            }
        }
    }

    /// <summary>What the call gave, or why it failed, is not lost to a session that can't be ended.</summary>
    private async Task EndAsync(string id)
    {
        try
        {
            await CallAsync("state.end", new JsonObject { ["sessionId"] = id }, CancellationToken.None);
        }
        catch (CommandException e)
        {
            await Console.Error.WriteLineAsync($"The session {id} was not ended: {e.Message}");
        }
    }

    public void Dispose() => _http.Dispose();
}
