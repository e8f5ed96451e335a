using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>A tool of this peer, with the provider configuration that runs it.</summary>
internal sealed record RegisteredTool(ToolDefinition Definition, ToolProvider Provider);
