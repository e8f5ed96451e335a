using System.Diagnostics.CodeAnalysis;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// The result of a request: either a value of type <typeparamref name="T"/> or a <see cref="Contracts.Refusal"/>. Do not send this type to an actor directly;
/// convert it with <see cref="ToMessage"/> first.
/// </summary>
/// <typeparam name="T">The type of a successful result.</typeparam>
public readonly struct Reply<T>
    where T : class
{
    /// <summary>
    /// Creates a successful reply. Use this constructor when <typeparamref name="T"/> is an interface, because C# does not allow implicit conversions from
    /// interfaces.
    /// </summary>
    public Reply(T value) => Value = value;

    private Reply(Refusal refusal) => Refusal = refusal;

    /// <summary>The result, or null if the request was refused.</summary>
    public T? Value { get; }

    /// <summary>The failure, or null if the request succeeded.</summary>
    public Refusal? Refusal { get; }

    /// <summary>Whether the request was refused.</summary>
    [MemberNotNullWhen(true, nameof(Refusal))]
    [MemberNotNullWhen(false, nameof(Value))]
    public bool IsRefused => Refusal is not null;

    /// <summary>
    /// Whether the actor responded with an unexpected message type, which was converted to this refusal. See <see cref="FromMessageOrRefuse"/>.
    /// </summary>
    public bool IsUnexpected { get; private init; }

    /// <summary>Converts a result to a successful reply.</summary>
    public static implicit operator Reply<T>(T value) => new(value);

    /// <summary>Converts a failure to a refused reply.</summary>
    public static implicit operator Reply<T>(Refusal refusal) => new(refusal);

    /// <summary>Converts an actor's response to a reply.</summary>
    /// <exception cref="InvalidOperationException">The response is neither a <typeparamref name="T"/> nor a refusal, which is a bug in the actor.</exception>
    public static Reply<T> FromMessage(object message) =>
        message switch
        {
            Refusal refusal => refusal,
            T value => value,
            _ => throw new InvalidOperationException(DescribeUnexpected(message)),
        };

    /// <summary>
    /// Converts an actor's response to a reply. A response of an unexpected type produces an INTERNAL refusal instead of an exception. This lets the caller
    /// release any budget that it reserved.
    /// </summary>
    public static Reply<T> FromMessageOrRefuse(object message) =>
        message is T or Contracts.Refusal
            ? FromMessage(message)
            : new Reply<T>(new Refusal(ErrorCodes.Internal, DescribeUnexpected(message))) { IsUnexpected = true };

    /// <summary>Returns the result or the refusal as a message for an actor.</summary>
    public object ToMessage() => IsRefused ? Refusal : Value;

    private static string DescribeUnexpected(object message) => $"Expected a reply of type {typeof(T).Name} or Refusal, but received {message.GetType().Name}.";
}
