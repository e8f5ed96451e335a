namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>The tests that share one <see cref="McpAccountFixture"/>.</summary>
[CollectionDefinition(Name)]
public sealed class McpAccountCollection : ICollectionFixture<McpAccountFixture>
{
    public const string Name = "MCP account";
}
