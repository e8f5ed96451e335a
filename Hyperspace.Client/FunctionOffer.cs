using System.Net;
using System.Net.Sockets;
using System.Reflection;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>A function that is offered as a tool. The peer calls it through a loopback endpoint. Disposing the offer withdraws the tool.</summary>
public sealed class FunctionOffer : IAsyncDisposable
{
    private const string BlocksMediaType = "application/vnd.hyperspace.blocks+json";

    private readonly IHyperspaceApi _api;
    private readonly Delegate _function;
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _withdrawn = new();
    private readonly string _authorization = $"Bearer {RandomNumberGenerator.GetHexString(32)}";
    private readonly Task _accepting;

    private FunctionOffer(IHyperspaceApi api, Delegate function)
    {
        _api = api;
        _function = function;
        _listener.Start();
        _accepting = AcceptAsync();
    }

    /// <summary>The tool ID, in the form PEER/NAME.</summary>
    public string ToolId { get; private set; } = "";

    /// <summary>A description of who can call the tool, and of how to publish it.</summary>
    public string Access { get; private set; } = "";

    /// <summary>Withdraws the tool and cancels its running calls.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_withdrawn.IsCancellationRequested)
        {
            return;
        }

        try
        {
            if (ToolId.Length > 0)
            {
                await _api.CallAsync(new ToolUnregister(ToolId)).ConfigureAwait(false);
            }
        }
        finally
        {
            await _withdrawn.CancelAsync().ConfigureAwait(false);
            await _accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _listener.Dispose();
            _withdrawn.Dispose();
        }
    }

    /// <summary>Starts the function's endpoint and registers the tool.</summary>
    internal static async Task<FunctionOffer> StartAsync(
        IHyperspaceApi api,
        Delegate function,
        Func<JsonElement, ToolProvider, ToolRegister> createRegistration,
        CancellationToken cancellationToken
    )
    {
        var schema = CreateSchema(function.Method);
        var offer = new FunctionOffer(api, function);
        try
        {
            var provider = new ToolProvider(
                "http",
                $"http://{offer._listener.LocalEndpoint}/",
                new Dictionary<string, string> { ["Authorization"] = offer._authorization }
            );
            (offer.ToolId, _, offer.Access) = await api.CallAsync(createRegistration(schema, provider), cancellationToken).ConfigureAwait(false);
            return offer;
        }
        catch
        {
            await offer.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private static JsonElement CreateSchema(MethodInfo method)
    {
        var parameters = method.GetParameters().Where(p => p.ParameterType != typeof(CancellationToken)).ToList();
        return JsonSerializer.SerializeToElement(
            new
            {
                type = "object",
                properties = parameters.ToDictionary(p => p.Name!, p => FunctionJson.Describe(p.ParameterType)),
                required = parameters.Where(p => !p.HasDefaultValue).Select(p => p.Name),
                additionalProperties = false,
            }
        );
    }

    private static (string MediaType, string Body) Serialize(object? result) =>
        result switch
        {
            null or string => ("text/plain", result as string ?? ""),
            _ when FunctionJson.ToBlocks(result) is { } blocks => (BlocksMediaType, blocks.ToJsonString()),
            _ => ("application/json", JsonSerializer.Serialize(result, FunctionJson.Options)),
        };

    private async Task AcceptAsync()
    {
        var withdrawn = _withdrawn.Token;
        while (true)
        {
            var socket = await _listener.AcceptSocketAsync(withdrawn).ConfigureAwait(false);
            _ = Task.Run(() => RespondAsync(socket, withdrawn), CancellationToken.None);
        }
    }

    private async Task RespondAsync(Socket socket, CancellationToken withdrawn)
    {
        using var connection = new FunctionConnection(socket);
        await connection.ReadHeadersAsync(withdrawn).ConfigureAwait(false);
        if (!CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(connection.GetHeader("Authorization")), Encoding.UTF8.GetBytes(_authorization)))
        {
            await connection.RespondAsync(HttpStatusCode.Unauthorized, Serialize(null), withdrawn).ConfigureAwait(false);
            await connection.WaitForCloseAsync(withdrawn).ConfigureAwait(false);
            return;
        }

        var request = await connection.ReadBodyAsync(withdrawn).ConfigureAwait(false);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(withdrawn);
        var canceled = stop.Token;
        var running = Task.Run(() => RunAsync(request, canceled), CancellationToken.None);
        if (await Task.WhenAny(running, connection.WaitForCloseAsync(withdrawn)).ConfigureAwait(false) != running)
        {
            await stop.CancelAsync().ConfigureAwait(false);
            return;
        }

        var (status, content) = await running.ConfigureAwait(false);
        await connection.RespondAsync(status, content, withdrawn).ConfigureAwait(false);
    }

    private async Task<(HttpStatusCode, (string, string))> RunAsync(byte[] request, CancellationToken canceled)
    {
        try
        {
            using var given = JsonDocument.Parse(request);
            object? Bind(ParameterInfo parameter)
            {
                if (parameter.ParameterType == typeof(CancellationToken))
                {
                    return canceled;
                }

                return given.RootElement.TryGetProperty(parameter.Name!, out var value)
                    ? value.Deserialize(parameter.ParameterType, FunctionJson.Options)
                    : parameter.DefaultValue;
            }

            var arguments = _function.Method.GetParameters().Select(Bind);
            var result = _function.Method.Invoke(_function.Target, BindingFlags.DoNotWrapExceptions, null, [.. arguments], null);
            var type = _function.Method.ReturnType;
            if ((result as Task ?? type.GetMethod(nameof(ValueTask.AsTask))?.Invoke(result, null) as Task) is { } running)
            {
                await running.ConfigureAwait(false);
                result = type.IsGenericType ? running.GetType().GetProperty(nameof(Task<>.Result))!.GetValue(running) : null;
            }

            return (HttpStatusCode.OK, Serialize(result));
        }
        catch (HyperspaceException e)
        {
            return (HttpStatusCode.UnprocessableEntity, Serialize(e.Message));
        }
        catch (Exception e) when (!canceled.IsCancellationRequested)
        {
            // An unexpected exception can contain secrets, so it stays on this machine.
            await Console.Error.WriteLineAsync($"Tool {ToolId} failed: {e}").ConfigureAwait(false);
            return (HttpStatusCode.InternalServerError, Serialize(FunctionJson.UnexpectedError));
        }
    }
}
