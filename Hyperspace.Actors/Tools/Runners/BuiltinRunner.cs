using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>One tool that comes with every peer.</summary>
internal interface IBuiltinTool
{
    /// <summary>The name in a configuration's "tool".</summary>
    string Name { get; }

    /// <summary>JSON Schema of its parameters, for whoever registers it without one.</summary>
    string InputSchema { get; }

    /// <summary>What its configuration may have beside "type" and "tool".</summary>
    IReadOnlyList<string> Settings { get; }

    /// <summary>As what this peer's own agents have it without anybody registering it; null: they don't.</summary>
    LocalTool? Local => null;

    /// <summary>Null when the configuration is usable.</summary>
    Refusal? Accept(JsonElement configuration);

    /// <inheritdoc cref="IToolRunner.Offered"/>
    void Offered(JsonElement configuration) { }

    /// <summary>Runs it with parameters that fit the registered schema, which need not be <see cref="InputSchema"/>: read with care.</summary>
    Task<ToolRun> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken);
}

/// <summary>A built-in tool as this peer's own agents find it.</summary>
/// <param name="Name">As they call it.</param>
/// <param name="Description">What it does, for agents.</param>
/// <param name="Capabilities">Lower-case tags.</param>
/// <param name="ReadsFiles">It reads files of this machine: of its calls nothing is shared but that they were made.</param>
internal sealed record LocalTool(string Name, string Description, IReadOnlyList<string> Capabilities, bool ReadsFiles = false);

/// <summary>Provider type "builtin": <c>{"tool": NAME, …}</c>.</summary>
internal sealed class BuiltinRunner(IEnumerable<IBuiltinTool> tools) : IToolRunner
{
    public const string TypeName = "builtin";

    private readonly Dictionary<string, IBuiltinTool> _tools = tools.ToDictionary(t => t.Name, StringComparer.Ordinal);

    public string Type => TypeName;

    public string? SchemaOf(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return _tools[document.RootElement.TextOf("tool")!].InputSchema.Trim();
    }

    public Refusal? Accept(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return document.RootElement.TextOf("tool") is { } name && _tools.TryGetValue(name, out var tool)
            ? document.RootElement.RefuseOthers(["type", "tool", .. tool.Settings]) ?? tool.Accept(document.RootElement)
            : new Refusal(
                ErrorCodes.InvalidParams,
                $"A builtin provider names its \"tool\": one of {string.Join(", ", _tools.Keys.Order(StringComparer.Ordinal))}."
            );
    }

    public void Offered(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        _tools[document.RootElement.TextOf("tool")!].Offered(document.RootElement);
    }

    /// <summary>The tools that this peer's own agents have without anybody registering them: free, and as <see cref="IBuiltinTool.Local"/> says.</summary>
    public IReadOnlyList<RegisteredTool> Local() =>
        [
            .. from tool in _tools.Values
            where tool.Local is not null
            let local = tool.Local
            let configuration = new JsonObject
            {
                ["type"] = Type,
                ["tool"] = tool.Name,
                [ToolFolders.IsLocal] = true,
                [ToolFolders.IsPrivate] = local.ReadsFiles,
            }
            select new RegisteredTool(
                new ToolDefinition(local.Name, local.Description, local.Capabilities, tool.InputSchema.Trim(), Amount.Zero(Currency.Usdc)),
                new ToolProvider(Type, configuration.ToJsonString())
            ),
        ];

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) => new((Refusal?)null);

    public async Task<ToolRun> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken)
    {
        using var config = StrictJson.Parse(configuration);
        using var given = StrictJson.Parse(parameters);
        return await _tools[config.RootElement.TextOf("tool")!].RunAsync(config.RootElement, given.RootElement, cancellationToken).ConfigureAwait(false);
    }
}
