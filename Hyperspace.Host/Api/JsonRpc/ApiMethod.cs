using System.Buffers;
using System.Reflection;
using System.Text.Json;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Sends notifications to the client that made a call. Plain HTTP calls cannot carry notifications, so their handlers receive null instead of a sink.
/// </summary>
internal interface INotificationSink
{
    /// <summary>A token that is canceled when the client's connection closes.</summary>
    CancellationToken Closed { get; }

    /// <summary>Whether the connection closed because the client ended it or lost its token, so that the client will not reconnect.</summary>
    bool HasLeft => false;

    /// <summary>The client's topic subscriptions.</summary>
    Subscriptions Subscriptions { get; }

    /// <summary>Queues a notification. Returns false if the notification was dropped because the client reads too slowly.</summary>
    /// <param name="notification">An API record that has a <see cref="NotificationAttribute"/>.</param>
    bool TryNotify(object notification);

    /// <summary>Queues a notification, and waits for space if the client signals its demand. Returns false if the notification was dropped.</summary>
    Task<bool> NotifyAsync(object notification) => Task.FromResult(TryNotify(notification));
}

/// <summary>A method of the local API, with its request type, result type and handler.</summary>
internal sealed class ApiMethod
{
    private static readonly JsonWriterOptions WriterOptions = new() { Encoder = ApiJson.Options.Encoder };

    private readonly Func<object, INotificationSink?, CancellationToken, Task<Response>> _handler;

    private readonly Type _request;

    private ApiMethod(Type request, Type result, Func<object, INotificationSink?, CancellationToken, Task<Response>> handler)
    {
        _request = request;
        Result = result;
        _handler = handler;
        Declaration = request.GetCustomAttribute<MethodAttribute>() ?? throw new ArgumentException($"{request.Name} has no [Method] attribute.");
    }

    /// <summary>The JSON-RPC method name.</summary>
    public string Name => Declaration.Name;

    /// <summary>The method's name, its permitted callers and the source of its result's text.</summary>
    public MethodAttribute Declaration { get; }

    /// <summary>Whether the method is safe to retry without an idempotency key after a lost response.</summary>
    public bool IsRepeatable => _request.IsDefined(typeof(RepeatableAttribute));

    /// <summary>
    /// The metadata of the method's request record. The metadata is loaded on first use, because loading it for all methods would slow down startup.
    /// </summary>
    public ApiRecord Request => ApiRecord.For(_request);

    /// <summary>The method's result type.</summary>
    public Type Result { get; }

    /// <summary>Creates a method that returns a result and sends no notifications.</summary>
    /// <param name="handler">Handles a request, or throws <see cref="JsonRpcException"/> to reject it.</param>
    public static ApiMethod Create<TRequest, TResult>(Func<TRequest, CancellationToken, Task<TResult>> handler)
        where TRequest : IRequest<TResult> => Create<TRequest, TResult>((request, _, cancellationToken) => handler(request, cancellationToken));

    /// <summary>Creates a method that can also send notifications to its caller.</summary>
    /// <param name="handler">Handles a request, or throws <see cref="JsonRpcException"/> to reject it.</param>
    public static ApiMethod Create<TRequest, TResult>(Func<TRequest, INotificationSink?, CancellationToken, Task<TResult>> handler)
        where TRequest : IRequest<TResult> =>
        new(typeof(TRequest), typeof(TResult), async (request, client, cancellationToken) => new(await handler((TRequest)request, client, cancellationToken)));

    /// <summary>Returns a method that first runs a check, which throws <see cref="JsonRpcException"/> to reject the call.</summary>
    public ApiMethod After(Action check) => new(_request, Result, (request, client, cancellationToken) =>
        {
            check();
            return _handler(request, client, cancellationToken);
        });

    /// <summary>Returns a method that first replaces its request. The function throws <see cref="JsonRpcException"/> to reject the call.</summary>
    public ApiMethod ConfinedBy(Func<IRequest, CancellationToken, Task<IRequest>> confine) =>
        new(_request, Result, async (request, client, cancellationToken) =>
            await _handler(await confine((IRequest)request, cancellationToken), client, cancellationToken)
        );

    /// <summary>Returns a method that replaces its result.</summary>
    public ApiMethod Then<TResult>(Func<TResult, TResult> change) =>
        new(_request, Result, async (request, client, cancellationToken) => new(change((TResult)(await _handler(request, client, cancellationToken)).Value!)));

    /// <summary>Returns a method that reports its request, notifications and result, before the caller receives them.</summary>
    public ApiMethod WatchedBy(OutsideText outside) => new(_request, Result, async (request, client, cancellationToken) =>
        {
            var watch = outside.Watch(Declaration.Text, request);
            var result = await _handler(request, client is null ? null : new WatchedSink(client, notification => _ = watch(notification)), cancellationToken);
            await watch(result.Value);
            return result;
        });

    /// <summary>Handles a call and returns its result as UTF-8 JSON.</summary>
    /// <param name="parameters">The parameters as a JSON object, or an undefined element if there are none.</param>
    /// <param name="client">The client to notify, or null for a plain HTTP call.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="JsonRpcException">The call is rejected.</exception>
    public async Task<byte[]> CallAsync(JsonElement parameters, INotificationSink? client, CancellationToken cancellationToken)
    {
        using var result = new PooledBuffer();
        await CallAsync(parameters, client, result, cancellationToken);
        return result.Written.ToArray();
    }

    /// <summary>Handles a call and appends its result to a buffer as UTF-8 JSON.</summary>
    /// <exception cref="JsonRpcException">The call is rejected.</exception>
    public async Task CallAsync(JsonElement parameters, INotificationSink? client, IBufferWriter<byte> result, CancellationToken cancellationToken)
    {
        Authorize(Declaration.Allow, "");
        var request = (IRequest)RequestReader.Read(Request, parameters);
        if (request.Restriction is { } restriction)
        {
            Authorize(restriction, " with these parameters");
        }

        var response = await _handler(request, client, cancellationToken);
        using var writer = new Utf8JsonWriter(result, WriterOptions);
        JsonSerializer.Serialize(writer, response.Value, Result, ApiJson.Options);
    }

    private void Authorize(Allow allowed, string detail)
    {
        if (!RequestScope.Caller.MayCall(allowed))
        {
            throw JsonRpcException.FromRefusal(new(ErrorCodes.OperationDenied, $"The token's scope does not allow {Name}{detail}. Ask the user to do it."));
        }
    }

    /// <summary>A result of the type <see cref="Result"/>, before serialization. A refusal is thrown instead.</summary>
    private readonly record struct Response(object? Value);

    private sealed class WatchedSink(INotificationSink client, Action<object> watch) : INotificationSink
    {
        public CancellationToken Closed => client.Closed;

        public bool HasLeft => client.HasLeft;

        public Subscriptions Subscriptions => client.Subscriptions;

        public bool TryNotify(object notification)
        {
            watch(notification);
            return client.TryNotify(notification);
        }

        public Task<bool> NotifyAsync(object notification)
        {
            watch(notification);
            return client.NotifyAsync(notification);
        }
    }
}
