using System.Reflection;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>Sends notifications to the client of a call; null over plain HTTP.</summary>
internal interface INotifications
{
    /// <summary>Ends with the client's connection.</summary>
    CancellationToken Closed { get; }

    /// <summary>What the client is subscribed to.</summary>
    Subscriptions Subscriptions { get; }

    /// <summary>Queues a notification; false when the client reads too slowly and it was dropped.</summary>
    /// <param name="notification">A record of the contract with a <see cref="NotificationAttribute"/>.</param>
    bool TryNotify(object notification);
}

/// <summary>A method of the local API: the record that it takes, what it gives, and what serves it.</summary>
internal sealed class ApiMethod
{
    private readonly Func<object, INotifications?, CancellationToken, Task<byte[]>> _serve;

    private readonly Type _request;

    private ApiMethod(Type request, Type result, Func<object, INotifications?, CancellationToken, Task<byte[]>> serve)
    {
        (_request, Result, _serve) = (request, result, serve);
        Name = request.GetCustomAttribute<MethodAttribute>()?.Name ?? throw new ArgumentException($"{request.Name} names no method.");
    }

    /// <summary>What it is called.</summary>
    public string Name { get; }

    /// <summary>Whether it may be called again when its answer was lost, without a key.</summary>
    public bool IsRepeatable => _request.IsDefined(typeof(RepeatableAttribute));

    /// <summary>What it takes; read from the contract when it is first asked for, since a start has no time for all methods.</summary>
    public ApiRecord Request => ApiRecord.Of(_request);

    /// <summary>What it gives.</summary>
    public Type Result { get; }

    /// <summary>A method that answers its caller at once.</summary>
    /// <param name="serve">Serves a request; throws <see cref="JsonRpcException"/> to refuse it.</param>
    public static ApiMethod Of<TRequest, TResult>(Func<TRequest, CancellationToken, Task<TResult>> serve)
        where TRequest : IRequest<TResult> => Of<TRequest, TResult>((request, _, cancellationToken) => serve(request, cancellationToken));

    /// <summary>A method that may also send notifications to its caller.</summary>
    /// <param name="serve">Serves a request; throws <see cref="JsonRpcException"/> to refuse it.</param>
    public static ApiMethod Of<TRequest, TResult>(Func<TRequest, INotifications?, CancellationToken, Task<TResult>> serve)
        where TRequest : IRequest<TResult> =>
        new(typeof(TRequest), typeof(TResult), async (request, client, cancellationToken) =>
            JsonSerializer.SerializeToUtf8Bytes(await serve((TRequest)request, client, cancellationToken), ApiJson.Options)
        );

    /// <summary>Serves a call, and gives its result as JSON in UTF-8.</summary>
    /// <param name="parameters">An object, or nothing.</param>
    /// <param name="client">Whom to notify; null over plain HTTP.</param>
    /// <param name="cancellationToken">Ends the call.</param>
    /// <exception cref="JsonRpcException">It is refused.</exception>
    public Task<byte[]> CallAsync(JsonElement parameters, INotifications? client, CancellationToken cancellationToken) =>
        _serve(RequestReader.Read(Request, parameters), client, cancellationToken);
}
