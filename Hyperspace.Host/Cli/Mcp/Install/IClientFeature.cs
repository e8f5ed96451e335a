namespace Hyperspace.Host.Cli.Mcp.Install;

/// <summary>
/// A component that <c>hyperspace mcp install</c> adds to a client, such as the server entry. Features are listed in <see cref="ClientInstaller"/>. A
/// feature must access files only through <see cref="FileChanges"/>, because its methods are also called for previews.
/// </summary>
internal interface IClientFeature
{
    /// <summary>Adds or updates the feature. Changes nothing if the feature is up to date or the client does not support it.</summary>
    void Install(McpClientConfiguration client, ServerCommand server, FileChanges changes);

    /// <summary>Removes the feature. Changes nothing if the feature is not installed.</summary>
    void Uninstall(McpClientConfiguration client, FileChanges changes);
}
