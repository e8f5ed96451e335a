using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>A tool of this peer: its definition and the configuration that specifies how to run it.</summary>
internal sealed record RegisteredTool(ToolDefinition Definition, ToolProvider Provider);
