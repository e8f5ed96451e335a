using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>A tool that is built into every peer.</summary>
internal interface IBuiltinTool
{
    /// <summary>The name that selects this tool in a configuration's "tool" property.</summary>
    string Name { get; }

    /// <summary>The JSON Schema of the tool's parameters, used when a registration provides no schema.</summary>
    string InputSchema { get; }

    /// <summary>The configuration properties that the tool accepts in addition to "type" and "tool".</summary>
    IReadOnlyList<string> Settings { get; }

    /// <summary>
    /// The definition that makes the tool available to this peer's agents without registration. Null if the tool must be registered before use.
    /// </summary>
    LocalTool? Local => null;

    /// <summary>Validates a configuration. Returns a refusal, or null if the configuration is valid.</summary>
    Refusal? Validate(JsonElement configuration);

    /// <inheritdoc cref="IToolRunner.OnOffered"/>
    void OnOffered(JsonElement configuration) { }

    /// <summary>
    /// Runs the tool. The parameters were validated against the schema that the tool was registered with. That schema may differ from
    /// <see cref="InputSchema"/>, so implementations must read the parameters defensively.
    /// </summary>
    Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken);
}

/// <summary>The definition of a built-in tool that this peer's agents can discover and call without registering it.</summary>
/// <param name="Name">The name that agents use to call the tool.</param>
/// <param name="Description">The description that agents read.</param>
/// <param name="Capabilities">The lowercase capability tags.</param>
/// <param name="ReadsFiles">Whether the tool reads local files. If true, only the fact that a call was made is shared, never its content.</param>
internal sealed record LocalTool(string Name, string Description, IReadOnlyList<string> Capabilities, bool ReadsFiles = false);

/// <summary>The runner for provider type "builtin". The configuration is <c>{"tool": NAME, …}</c>.</summary>
internal sealed class BuiltinRunner(IEnumerable<IBuiltinTool> tools) : IToolRunner
{
    public const string TypeName = "builtin";

    private readonly Dictionary<string, IBuiltinTool> _tools = tools.ToDictionary(t => t.Name, StringComparer.Ordinal);

    public string Type => TypeName;

    public string? GetDefaultSchema(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return _tools[document.RootElement.GetStringOrNull("tool")!].InputSchema.Trim();
    }

    public Refusal? Validate(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        return document.RootElement.GetStringOrNull("tool") is { } name && _tools.TryGetValue(name, out var tool)
            ? document.RootElement.ValidatePropertyNames(["type", "tool", .. tool.Settings]) ?? tool.Validate(document.RootElement)
            : new Refusal(
                ErrorCodes.InvalidParams,
                $"A provider of type \"builtin\" requires a \"tool\" property with one of these values: "
                    + $"{string.Join(", ", _tools.Keys.Order(StringComparer.Ordinal))}."
            );
    }

    public void OnOffered(string configuration)
    {
        using var document = StrictJson.Parse(configuration);
        _tools.GetValueOrDefault(document.RootElement.GetStringOrNull("tool")!)?.OnOffered(document.RootElement);
    }

    // A stored registration can name a tool that this build does not have.
    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken)
    {
        using var document = StrictJson.Parse(configuration);
        var name = document.RootElement.GetStringOrNull("tool")!;
        if (_tools.ContainsKey(name))
        {
            return default;
        }

        return new(
            new Refusal(
                ErrorCodes.ToolNotFound,
                $"The built-in tool '{name}' no longer exists. Nothing was charged. "
                    + $"Its provider can withdraw the offer with 'hyperspace tools remove {definition.Name}'."
            )
        );
    }

    /// <summary>Returns the free tools that this peer's agents can call without registration, as defined by <see cref="IBuiltinTool.Local"/>.</summary>
    public IReadOnlyList<RegisteredTool> GetLocalTools() =>
        [
            .. from tool in _tools.Values
            where tool.Local is not null
            let local = tool.Local
            let configuration = new JsonObject
            {
                ["type"] = Type,
                ["tool"] = tool.Name,
                [ToolFolders.LocalSetting] = true,
                [ToolFolders.PrivateSetting] = local.ReadsFiles,
            }
            select new RegisteredTool(
                new ToolDefinition(local.Name, local.Description, local.Capabilities, tool.InputSchema.Trim(), Amount.Zero(Currency.Usdc))
                {
                    Audience = Audience.Private,
                },
                new ToolProvider(Type, configuration.ToJsonString())
            ),
        ];

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        using var config = StrictJson.Parse(configuration);
        using var arguments = StrictJson.Parse(parameters);
        return await _tools[config.RootElement.GetStringOrNull("tool")!]
            .RunAsync(config.RootElement, arguments.RootElement, cancellationToken)
            .ConfigureAwait(false);
    }
}
