using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Definitions;

/// <summary>A tool of this peer and how it is carried out.</summary>
internal sealed record RegisteredTool(ToolDefinition Definition, ToolProvider Provider);
