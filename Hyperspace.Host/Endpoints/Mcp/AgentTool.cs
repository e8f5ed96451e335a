using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// The base class for the tools of this peer's MCP server. Schemas are handwritten, because generated schemas use union types for nullable members, and clients
/// reject those types. If the connection does not specify a run ID, each tool gets an extra <c>run</c> argument. The result of the agent's first call then
/// contains the run ID to pass in later calls.
/// </summary>
internal abstract class AgentTool : McpServerTool
{
    private readonly string _runArgument;

    /// <param name="definition">The tool definition that clients see.</param>
    /// <param name="caller">The calling agent.</param>
    protected AgentTool(Tool definition, AgentCaller caller)
    {
        Caller = caller;
        _runArgument = McpSchemaSimplifier.ChooseArgumentName(definition.InputSchema, "run");
        ProtocolTool = caller.RunId is null ? WithRunArgument(definition) : definition;
    }

    /// <summary>The calling agent.</summary>
    protected AgentCaller Caller { get; }

    /// <summary>The signature of this instance's call, or null if no repeat can join it.</summary>
    protected CallSignature? Signature { get; private set; }

    /// <inheritdoc/>
    public override Tool ProtocolTool { get; }

    /// <inheritdoc/>
    public override IReadOnlyList<object> Metadata => [];

    /// <summary>
    /// Whether a call stops when it is canceled, because a retry can resume it. If false, the work that has started runs to completion, and a retry
    /// returns its result.
    /// </summary>
    public virtual bool IsResumable => false;

    /// <summary>Whether <see cref="InterruptAsync"/> may have ended the call.</summary>
    public virtual bool IsInterrupted => false;

    /// <summary>The time after which a request returns an ID instead of the result.</summary>
    public virtual TimeSpan MaxWait => Timeout.InfiniteTimeSpan;

    /// <summary>The network call that this request has started, or null.</summary>
    public virtual Client.Api.ToolInvoke? Invocation => null;

    /// <summary>The block of this request's result that states its cost, or null.</summary>
    public virtual ContentBlock? CostNote => null;

    /// <inheritdoc/>
    public override async ValueTask<CallToolResult> InvokeAsync(RequestContext<CallToolRequestParams> request, CancellationToken cancellationToken = default) =>
        await ExecuteAsync(request, CallAsync, cancellationToken, joinsRepeats: IsResumable || ProtocolTool.Annotations?.ReadOnlyHint != true);

    /// <summary>Keeps this instance's call from starting more work, because its client has canceled it, or allows that again for a repeat.</summary>
    public virtual Task InterruptAsync(bool isInterrupted) => Task.CompletedTask;

    /// <summary>Returns the response that gives a client the ID of this instance's running call.</summary>
    public virtual Task<CallToolResult> DescribeRunningAsync(TrackedCall call, CancellationToken cancellationToken) =>
        Task.FromResult(TextResult($"The call is still running. To get the result, call status with \"task_id\": \"{call.Id}\"."));

    /// <summary>Returns the result of this instance's call for a repeat, which has cost nothing.</summary>
    public virtual Task<CallToolResult> DescribeWithoutCostAsync(TrackedCall call, CancellationToken cancellationToken) =>
        Task.FromResult(new CallToolResult { Content = [.. call.Result!.Content.Where(block => block != CostNote)], IsError = call.Result.IsError });

    /// <summary>Executes a tool call within the agent's run. Exceptions are converted to error results.</summary>
    protected async Task<CallToolResult> ExecuteAsync(
        RequestContext<CallToolRequestParams> request,
        Func<AgentRun, JsonElement, CancellationToken, Task<CallToolResult>> execute,
        CancellationToken cancellationToken,
        bool joinsRepeats = false
    )
    {
        using var trace = TraceContext.Continue(ReadTraceparent(request.Params), $"tools/call {ProtocolTool.Name}");
        var arguments = new Dictionary<string, JsonElement>(request.Params?.Arguments ?? new Dictionary<string, JsonElement>(), StringComparer.Ordinal);
        var runId = Caller.RunId ?? TakeRunId(arguments);
        var parameters = JsonSerializer.SerializeToElement(arguments, JsonText.Plain);
        var signature = new CallSignature(Caller.Client, Caller.Scope.Partition, runId, ProtocolTool.Name, parameters);
        var earlier = joinsRepeats ? Caller.Calls.Find(signature) : null;
        var run = earlier?.Run ?? Caller.GetRun(runId ?? AgentRunCache.NewId());

        // The work can outlive this request and its services, and every request that joins it receives the same error.
        var services = request.Services!;
        var log = services.GetRequiredService<ILogger<AgentTool>>();
        Task<CallToolResult> WorkAsync(CancellationToken stop) => CatchAsync(() => execute(run, parameters, stop), log);

        Task<CallToolResult> RespondAsync()
        {
            if (!joinsRepeats)
            {
                return WorkAsync(cancellationToken);
            }

            Signature = signature;
            var call = new TrackedCall(signature, this, run, services.GetRequiredService<TimeProvider>());
            return Caller.Calls.RunAsync(call, request.JsonRpcRequest.Id.ToString(), WorkAsync, cancellationToken);
        }

        Task<string> DescribeProgressAsync(CancellationToken token) => (earlier?.Tool ?? this).GetProgressMessageAsync(run, token);
        var result = await CatchAsync(() => CallProgress.ReportUntilCompleteAsync(request, RespondAsync, DescribeProgressAsync, cancellationToken), log);
        if (RequestScope.IsUnbound && (ProtocolTool.Annotations?.ReadOnlyHint == true || result.IsError == true))
        {
            result.Content.Add(new TextContentBlock { Text = RequestScope.UnboundNotice });
        }

        if (runId is null)
        {
            result.Content.Add(
                new TextContentBlock
                {
                    Text = $"Pass \"{_runArgument}\": \"{run.Id}\" in later calls, so that they share one budget and are recorded together.",
                }
            );
        }

        return result;
    }

    private static string? ReadTraceparent(CallToolRequestParams? parameters) =>
        parameters?.Meta?[TraceContext.Field] is JsonValue sent && sent.TryGetValue(out string? text) ? text : null;

    private static async Task<CallToolResult> CatchAsync(Func<Task<CallToolResult>> execute, ILogger log)
    {
        try
        {
            return await execute();
        }
        catch (HyperspaceException e)
        {
            return ErrorResult(ErrorText.Format(e.Code ?? "", ErrorText.WithoutApiAdvice(e.Message)));
        }
        catch (JsonRpcException e)
        {
            return ErrorResult(e.Message);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            // Last-resort handler: log the full exception, but do not expose its details to the client.
            log.LogError(e, "Unhandled exception in an MCP tool.");
            return ErrorResult("The call failed with an internal error. See the peer's log for details.");
        }
    }

    /// <summary>Removes the run argument, and returns its value if it is a valid ID. Models fill optional arguments with empty values.</summary>
    private string? TakeRunId(Dictionary<string, JsonElement> arguments)
    {
        arguments.Remove(_runArgument, out var value);
        return value.ValueKind == JsonValueKind.String && value.GetString() is { Length: > 0 and <= AgentRunCache.MaxIdCharacters } id ? id : null;
    }

    /// <summary>Executes the tool call.</summary>
    /// <exception cref="HyperspaceException">The peer rejected the call.</exception>
    /// <exception cref="JsonRpcException">The arguments are invalid.</exception>
    protected abstract Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken);

    /// <summary>
    /// Returns the progress message for a long-running call. The method has no parameter to identify the call, because each instance of this class handles only
    /// one.
    /// </summary>
    protected virtual Task<string> GetProgressMessageAsync(AgentRun run, CancellationToken cancellationToken) => Task.FromResult("The call is in progress.");

    /// <summary>Creates the tool definition that clients see.</summary>
    /// <param name="name">The tool name, in lowercase letters and underscores.</param>
    /// <param name="description">The description that the model reads.</param>
    /// <param name="schema">The JSON Schema of the arguments object, without union types.</param>
    /// <param name="isReadOnly">Whether the tool is free and has no side effects.</param>
    protected static Tool Define(string name, string description, string schema, bool isReadOnly) =>
        new()
        {
            Name = name,
            Description = description,
            InputSchema = JsonSerializer.SerializeToElement(McpSchemaSimplifier.ToCompatibleSchema(JsonElement.Parse(schema)), JsonText.Plain),
            Annotations = isReadOnly ? new ToolAnnotations { ReadOnlyHint = true } : new ToolAnnotations { DestructiveHint = true },
        };

    /// <summary>Deserializes the arguments into a record. An invalid argument causes an error that names the argument.</summary>
    protected static TArguments ReadArguments<TArguments>(JsonElement arguments)
    {
        var record = ApiRecord.For(typeof(TArguments));
        return (TArguments)RequestReader.Read(record, CoerceArguments(record, arguments));
    }

    /// <summary>Returns null for a blank argument. Some clients make every argument mandatory, and models then pass an empty string.</summary>
    protected static string? NullIfBlank(string? argument) => string.IsNullOrWhiteSpace(argument) ? null : argument.Trim();

    /// <summary>Creates a successful text result.</summary>
    protected static CallToolResult TextResult(string text) => new() { Content = [new TextContentBlock { Text = text }] };

    /// <summary>Creates an error result with a message that the model can act on.</summary>
    protected static CallToolResult ErrorResult(string message) => new() { Content = [new TextContentBlock { Text = message }], IsError = true };

    /// <summary>
    /// Corrects two mistakes that language models often make in tool arguments: passing a number as a string, and passing a single string instead of an array.
    /// </summary>
    private static JsonElement CoerceArguments(ApiRecord record, JsonElement arguments)
    {
        var coerced = JsonObject.Create(arguments)!;
        foreach (var member in record.Members)
        {
            if (coerced[member.Name] is not JsonValue value || value.GetValueKind() != JsonValueKind.String)
            {
                continue;
            }

            var text = value.GetValue<string>();
            if (member.Type == typeof(IReadOnlyList<string>))
            {
                coerced[member.Name] = new JsonArray(text);
            }
            else if (member.Type != typeof(string) && decimal.TryParse(text, NumberStyles.Number, CultureInfo.InvariantCulture, out var number))
            {
                coerced[member.Name] = number;
            }
        }

        return JsonSerializer.SerializeToElement(coerced, JsonText.Plain);
    }

    private Tool WithRunArgument(Tool definition)
    {
        var schema = JsonObject.Create(definition.InputSchema)!;
        schema["properties"]!.AsObject()[_runArgument] = new JsonObject { ["type"] = "string" };
        return new Tool
        {
            Name = definition.Name,
            Description = definition.Description,
            InputSchema = JsonSerializer.SerializeToElement(schema),
            Annotations = definition.Annotations,
        };
    }
}
