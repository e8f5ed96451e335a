using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using ModelContextProtocol.Protocol;
using ModelContextProtocol.Server;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// A tool of this peer's MCP server. Its schema is written by hand: clients refuse the union types that are generated for what may be null.
/// Where the connection does not tell whose call it is, the tool has an argument for that: the first answer hands it out.
/// </summary>
internal abstract class AgentTool : McpServerTool
{
    private const string RunArgument = "run";

    /// <param name="definition">What clients see.</param>
    /// <param name="caller">Whose calls these are.</param>
    protected AgentTool(Tool definition, AgentCaller caller)
    {
        Caller = caller;
        ProtocolTool = caller.RunId is null ? WithRunArgument(definition) : definition;
    }

    /// <summary>Whose calls these are.</summary>
    protected AgentCaller Caller { get; }

    /// <inheritdoc/>
    public override Tool ProtocolTool { get; }

    /// <inheritdoc/>
    public override IReadOnlyList<object> Metadata => [];

    /// <inheritdoc/>
    public override async ValueTask<CallToolResult> InvokeAsync(RequestContext<CallToolRequestParams> request, CancellationToken cancellationToken = default) =>
        await AnswerAsync(request, CallAsync, cancellationToken);

    /// <summary>Has a call carried out in its run, and says in words what went wrong.</summary>
    protected async Task<CallToolResult> AnswerAsync(
        RequestContext<CallToolRequestParams> request,
        Func<AgentRun, JsonElement, CancellationToken, Task<CallToolResult>> carryOut,
        CancellationToken cancellationToken
    )
    {
        using var trace = TraceContext.Continue(
            request.Params?.Meta?[TraceContext.Field] is JsonValue sent && sent.TryGetValue(out string? text) ? text : null,
            $"tools/call {ProtocolTool.Name}"
        );
        var arguments = new Dictionary<string, JsonElement>(request.Params?.Arguments ?? new Dictionary<string, JsonElement>(), StringComparer.Ordinal);
        var given =
            Caller.RunId is null && arguments.Remove(RunArgument, out var named) && named.ValueKind == JsonValueKind.String ? named.GetString() : Caller.RunId;
        var run = Caller.Runs.Get(given is { Length: > 0 and <= AgentRuns.MaxIdCharacters } ? given : AgentRuns.NewId(), Caller.Budget);
        CallToolResult result;
        try
        {
            var call = carryOut(run, JsonSerializer.SerializeToElement(arguments), cancellationToken);
            result = await CallProgress.TellAsync(request, call, ct => ProgressAsync(run, ct), cancellationToken);
        }
        catch (HyperspaceException e)
        {
            result = Failed(e.Code is null ? e.Message : $"{e.Code}: {e.Message}");
        }
        catch (JsonRpcException e)
        {
            result = Failed(e.Message);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            // The server's last resort: a defect is logged whole and told without its inside.
            request.Services!.GetRequiredService<ILogger<AgentTool>>().LogError(e, "A tool of the MCP server failed.");
            result = Failed("The peer failed on this call; its log says more.");
        }

        if (given is null)
        {
            result.Content.Add(
                new TextContentBlock { Text = $"Give \"run\": \"{run.Id}\" with later calls: they share a budget and are learned from together." }
            );
        }

        return result;
    }

    /// <summary>Carries a call out.</summary>
    /// <exception cref="HyperspaceException">The peer refuses it.</exception>
    /// <exception cref="JsonRpcException">The arguments don't fit.</exception>
    protected abstract Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken);

    /// <summary>What is being done for a call that takes long. A tool's object serves one request.</summary>
    protected virtual Task<string> ProgressAsync(AgentRun run, CancellationToken cancellationToken) => Task.FromResult("The peer works on it.");

    /// <summary>What clients see of a tool.</summary>
    /// <param name="name">Lower-case letters and underscores.</param>
    /// <param name="description">For the model.</param>
    /// <param name="schema">JSON Schema of an object, without union types.</param>
    /// <param name="isReadOnly">It changes nothing and costs nothing.</param>
    protected static Tool Define(string name, string description, string schema, bool isReadOnly) =>
        new()
        {
            Name = name,
            Description = description,
            InputSchema = JsonElement.Parse(schema),
            Annotations = isReadOnly ? new ToolAnnotations { ReadOnlyHint = true } : new ToolAnnotations { ReadOnlyHint = false, DestructiveHint = true },
        };

    /// <summary>The arguments as a record; what does not fit is refused in a sentence that names it.</summary>
    protected static TArguments Read<TArguments>(JsonElement arguments)
    {
        var record = ApiRecord.Of(typeof(TArguments));
        return (TArguments)RequestReader.Read(record, AsMeant(record, arguments));
    }

    /// <summary>An answer in words.</summary>
    protected static CallToolResult Said(string text) => new() { Content = [new TextContentBlock { Text = text }] };

    /// <summary>Why the call came to nothing, for the model to act on.</summary>
    protected static CallToolResult Failed(string why) => new() { Content = [new TextContentBlock { Text = why }], IsError = true };

    /// <summary>Models give numbers as text, and one text where a list is asked for.</summary>
    private static JsonElement AsMeant(ApiRecord record, JsonElement arguments)
    {
        var meant = JsonObject.Create(arguments)!;
        foreach (var member in record.Members)
        {
            if (meant[member.Name] is not JsonValue value || value.GetValueKind() != JsonValueKind.String)
            {
                continue;
            }

            var text = value.GetValue<string>();
            if (member.Type == typeof(IReadOnlyList<string>))
            {
                meant[member.Name] = new JsonArray(text);
            }
            else if (member.Type != typeof(string) && decimal.TryParse(text, NumberStyles.Number, CultureInfo.InvariantCulture, out var number))
            {
                meant[member.Name] = number;
            }
        }

        return JsonSerializer.SerializeToElement(meant);
    }

    private static Tool WithRunArgument(Tool definition)
    {
        var schema = JsonObject.Create(definition.InputSchema)!;
        schema["properties"]!.AsObject()[RunArgument] = new JsonObject { ["type"] = "string" };
        return new Tool
        {
            Name = definition.Name,
            Description = definition.Description,
            InputSchema = JsonSerializer.SerializeToElement(schema),
            Annotations = definition.Annotations,
        };
    }
}
