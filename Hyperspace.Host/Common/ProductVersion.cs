namespace Hyperspace.Host.Common;

/// <summary>The version of this build.</summary>
internal static class ProductVersion
{
    /// <summary>The version as <c>major.minor.patch</c>.</summary>
    public static string Current { get; } = typeof(ProductVersion).Assembly.GetName().Version!.ToString(3);
}
