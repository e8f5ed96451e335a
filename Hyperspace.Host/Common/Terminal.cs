namespace Hyperspace.Host.Common;

/// <summary>Shorthand for <see cref="CommandEnvironment.Current"/>. Commands use it instead of <see cref="Console"/> and <see cref="Environment"/>.</summary>
internal static class Terminal
{
    public static TextReader In => CommandEnvironment.Current.In;

    public static TextWriter Out => CommandEnvironment.Current.Out;

    public static TextWriter Error => CommandEnvironment.Current.Error;

    public static bool IsInputRedirected => CommandEnvironment.Current.IsInputRedirected;

    public static bool IsOutputRedirected => CommandEnvironment.Current.IsOutputRedirected;

    public static bool IsErrorRedirected => CommandEnvironment.Current.IsErrorRedirected;

    /// <inheritdoc cref="CommandEnvironment.Folder"/>
    public static string Folder => CommandEnvironment.Current.Folder;

    public static Stream OpenStandardInput() => CommandEnvironment.Current.OpenStandardInput();

    public static Stream OpenStandardOutput() => CommandEnvironment.Current.OpenStandardOutput();

    /// <inheritdoc cref="CommandEnvironment.GetVariable"/>
    public static string? GetVariable(string name) => CommandEnvironment.Current.GetVariable(name);
}
