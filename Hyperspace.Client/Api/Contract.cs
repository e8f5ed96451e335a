using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>A local API request of any result type. Implement <see cref="IRequest{TResult}"/> instead.</summary>
public interface IRequest
{
    /// <summary>The type of the request's result.</summary>
    Type ResultType { get; }

    /// <summary>The scoped tokens that may pass this request's parameters, or null if all callers of the method may.</summary>
    Allow? Restriction => null;
}

/// <summary>
/// A local API request whose result is a <typeparamref name="TResult"/>. The request record is the only place where the API method's parameters are defined.
/// Validation rules, JSON Schema and documentation are generated from the record's parameters, attributes and doc comments.
/// </summary>
/// <remarks>A parameter of type <see cref="object"/> takes a string, a record or other data, which <see cref="ApiJson.From"/> converts.</remarks>
/// <typeparam name="TResult">The result type.</typeparam>
public interface IRequest<TResult> : IRequest
{
    Type IRequest.ResultType => typeof(TResult);
}

/// <summary>The scoped tokens that may call a method. The owner's token may call every method.</summary>
[Flags]
public enum Allow
{
    /// <summary>No scoped token. Use it if a method starts a program, grants a folder, registers a URL, returns a key or gives anyone access.</summary>
    Owner = 0,

    /// <summary>An agent's token, an actor system's key, and callers without a token, such as hooks.</summary>
    Agent = 1,

    /// <summary>A dashboard session.</summary>
    Dashboard = 2,

    /// <summary>Another peer's search token.</summary>
    Search = 4,

    /// <summary>A remote token. Use it only for a method that the middleware needs, and confine its request to the token's task types and tools.</summary>
    Remote = 8,

    /// <summary>A provider's token, which also has the rights of <see cref="Agent"/>. Confine the method to that token's own offers.</summary>
    Provider = 16,

    /// <summary>A reviewer's link. Confine the method to the runs and lessons of the link's task types.</summary>
    Review = 32,
}

/// <summary>The source of the text in a method's result and notifications. It determines the origin of the text that the caller writes afterwards.</summary>
public enum ResultText
{
    /// <summary>Each item has an author or an origin, which the peer inspects. An item of an unknown type counts as a stranger's text.</summary>
    HasOrigin,

    /// <summary>The text comes from the provider of the tool that the request names.</summary>
    FromTool,

    /// <summary>The text comes from a web server.</summary>
    Web,

    /// <summary>The result has only numbers, identifiers, and text from the caller, this peer or trusted peers.</summary>
    Trusted,
}

/// <summary>Specifies the JSON-RPC method that handles a request record, its permitted callers and the source of its result's text.</summary>
/// <param name="name">The method name, such as <c>tool.invoke</c>.</param>
/// <param name="allow">The scoped tokens that may call the method.</param>
/// <param name="text">The source of the result's text.</param>
[AttributeUsage(AttributeTargets.Class)]
public sealed class MethodAttribute(string name, Allow allow, ResultText text) : Attribute
{
    /// <summary>The JSON-RPC method name.</summary>
    public string Name { get; } = name;

    /// <summary>The scoped tokens that may call the method.</summary>
    public Allow Allow { get; } = allow;

    /// <summary>The source of the result's text.</summary>
    public ResultText Text { get; } = text;
}

/// <summary>
/// Marks a method as safe to retry after a lost response. Such a method is read-only or idempotent, and never pays twice. Other methods may be retried only
/// with an idempotency key (see <see cref="IdempotencyKeyAttribute"/>).
/// </summary>
[AttributeUsage(AttributeTargets.Class)]
public sealed class RepeatableAttribute : Attribute;

/// <summary>Marks a parameter as the request's idempotency key. Requests with the same key are executed and paid only once.</summary>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class IdempotencyKeyAttribute : Attribute;

/// <summary>
/// Lets a client pass the result of an earlier API call, unchanged, in place of this record. The attribute lists the accepted result types. Fields of the
/// result that this record does not define are ignored.
/// </summary>
/// <param name="answers">The result types that may be passed back.</param>
[AttributeUsage(AttributeTargets.Class, Inherited = false)]
public sealed class TakesBackAttribute(params Type[] answers) : Attribute
{
    /// <summary>The types of API results that a client may pass in place of the annotated record.</summary>
    public IReadOnlyList<Type> Answers { get; } = answers;
}

/// <summary>Requires a free-form JSON parameter to be an object.</summary>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class JsonObjectAttribute : Attribute;

/// <summary>Specifies the maximum length of each string in a list or map.</summary>
/// <param name="length">The maximum length, in characters.</param>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class MaxItemLengthAttribute(int length) : Attribute
{
    /// <summary>The maximum length of each string, in characters.</summary>
    public int Length { get; } = length;
}

/// <summary>Requires a parameter to be a currency code, such as USDC.</summary>
[AttributeUsage(AttributeTargets.Parameter)]
public sealed class CurrencyCodeAttribute() : RegularExpressionAttribute("^[A-Z0-9]{2,12}$")
{
    /// <inheritdoc/>
    public override string FormatErrorMessage(string name) => "a currency code of 2 to 12 uppercase letters or digits, such as USDC";
}

/// <summary>Marks a record as the parameters of a JSON-RPC notification that the peer sends over the WebSocket.</summary>
/// <param name="name">The notification name, such as <c>tool.tokens</c>.</param>
[AttributeUsage(AttributeTargets.Class)]
public sealed class NotificationAttribute(string name) : Attribute
{
    /// <summary>The JSON-RPC notification name.</summary>
    public string Name { get; } = name;
}
