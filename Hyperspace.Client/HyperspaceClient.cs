using System.Diagnostics;
using System.Net.Http.Headers;
using System.Net.Http.Json;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>How a <see cref="HyperspaceClient"/> finds its peer.</summary>
public sealed record HyperspaceClientOptions
{
    /// <summary>The peer's data directory; unless given, HYPERSPACE_DATA or .hyperspace at home.</summary>
    public string? DataDirectory { get; init; }

    /// <summary>Start a peer when none runs.</summary>
    public bool Autostart { get; init; }

    /// <summary>The program that is started then.</summary>
    public string Command { get; init; } = "hyperspace";

    /// <summary>
    /// The folder whose files the peer's own tools may read in calls that name none; null: those that are open at the peer. Unless given it is
    /// <see cref="WorkingFolder"/>.
    /// </summary>
    public string? Folder { get; init; } = WorkingFolder(Environment.CurrentDirectory, Environment.GetFolderPath(Environment.SpecialFolder.UserProfile));

    /// <summary>How long a call may take; the longest tool call takes 10 minutes.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(11);

    /// <summary>The folder that a program works in, as one for tools: null when it is the home directory or above, and holds all that a user has.</summary>
    /// <param name="current">The working directory.</param>
    /// <param name="home">The home directory.</param>
    public static string? WorkingFolder(string current, string home) => Path.GetRelativePath(current, home).Split('/', '\\') is ["..", ..] ? current : null;
}

/// <summary>
/// A client of the peer that runs on this machine. It finds the peer again after a restart, and repeats a call that broke off when that can't be run
/// or paid twice. Safe for concurrent use.
/// </summary>
public sealed class HyperspaceClient : IHyperspaceApi, IDisposable
{
    private const int Attempts = 3;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly JsonSerializerOptions Requests = new(ApiJson.Options) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private readonly HyperspaceClientOptions _options;
    private readonly string _dataDirectory;
    private readonly HttpClient _http;

    /// <summary>Makes a client; the peer is looked for with the first call.</summary>
    public HyperspaceClient(HyperspaceClientOptions? options = null)
    {
        _options = options ?? new HyperspaceClientOptions();
        _dataDirectory = Path.GetFullPath(_options.DataDirectory ?? PeerLocation.DefaultDataDirectory);
        _http = new HttpClient { Timeout = _options.Timeout };
    }

    /// <inheritdoc/>
    public async Task<TResult> CallAsync<TResult>(IRequest<TResult> request, CancellationToken cancellationToken = default)
    {
        var type = request.GetType();
        var method = type.GetCustomAttribute<MethodAttribute>()!.Name;
        var parameters = JsonSerializer.SerializeToNode(request, type, Requests)!.AsObject();
        if (request is ToolInvoke { Folder: null } && _options.Folder is { } folder)
        {
            parameters["folder"] = folder;
        }

        var key = KeyOf(type);
        if (key is not null && !parameters.ContainsKey(key))
        {
            parameters[key] = Guid.CreateVersion7().ToString("N");
        }

        var isRepeatable = key is not null || type.IsDefined(typeof(RepeatableAttribute));

        for (var attempt = 1; ; attempt++)
        {
            var peer = await FindAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                var reply = await SendAsync(peer, method, parameters, cancellationToken).ConfigureAwait(false);
                return reply["error"] is { } error
                    ? throw new HyperspaceException(error["message"]!.GetValue<string>(), error["data"]?["code"]?.GetValue<string>())
                    : reply["result"].Deserialize<TResult>(ApiJson.Options)!;
            }
            catch (HttpRequestException e) when (attempt < Attempts && (isRepeatable || e.HttpRequestError == HttpRequestError.ConnectionError))
            {
                // The peer was restarted, or is starting: where it is now is looked up again.
                await Task.Delay(Pause * attempt, cancellationToken).ConfigureAwait(false);
            }
            catch (HttpRequestException e)
            {
                throw new HyperspaceException(
                    $"The peer at {peer.Url} does not answer {method} ({e.Message}); 'hyperspace status' tells whether it runs.",
                    null,
                    e
                );
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    /// <summary>The member that names the call, so that it is carried out once however often it arrives; null when the request has none.</summary>
    private static string? KeyOf(Type request) =>
        request.GetConstructors().SelectMany(c => c.GetParameters()).FirstOrDefault(p => p.IsDefined(typeof(IdempotencyKeyAttribute)))?.Name is { } name
            ? JsonNamingPolicy.CamelCase.ConvertName(name)
            : null;

    private async Task<JsonObject> SendAsync(PeerLocation peer, string method, JsonObject parameters, CancellationToken cancellationToken)
    {
        using var message = new HttpRequestMessage(HttpMethod.Post, new Uri(peer.Url, "rpc"));
        message.Headers.Authorization = new AuthenticationHeaderValue("Bearer", peer.Token);
        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = method,
            ["params"] = parameters.DeepClone(),
        };

        // Not JsonContent: without a length the request is chunked, and its end is a packet of its own.
        message.Content = new StringContent(call.ToJsonString(), new MediaTypeHeaderValue("application/json"));
        using var response = await _http.SendAsync(message, cancellationToken).ConfigureAwait(false);
        response.EnsureSuccessStatusCode();
        return (await response.Content.ReadFromJsonAsync<JsonObject>(cancellationToken).ConfigureAwait(false))!;
    }

    private async Task<PeerLocation> FindAsync(CancellationToken cancellationToken)
    {
        if (PeerLocation.Read(_dataDirectory) is { } peer)
        {
            return peer;
        }

        if (_options.Autostart)
        {
            await StartAsync(cancellationToken).ConfigureAwait(false);
        }

        return PeerLocation.Read(_dataDirectory)
            ?? throw new HyperspaceException($"No peer runs on {_dataDirectory}; start one with 'hyperspace start --detach', or give Autostart.");
    }

    private async Task StartAsync(CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo(_options.Command, ["start", "--detach", "--data", _dataDirectory])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        Process? process;
        try
        {
            process = Process.Start(start);
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            throw new HyperspaceException($"'{_options.Command}' can't be started ({e.Message}); install it, or give its path as Command.", null, e);
        }

        using (process)
        {
            var errors = process!.StandardError.ReadToEndAsync(cancellationToken);
            await process.StandardOutput.ReadToEndAsync(cancellationToken).ConfigureAwait(false);
            await process.WaitForExitAsync(cancellationToken).ConfigureAwait(false);
            if (process.ExitCode != 0)
            {
                throw new HyperspaceException((await errors.ConfigureAwait(false)).Trim());
            }
        }
    }
}
