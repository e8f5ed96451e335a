namespace Hyperspace.Actors.Tools.A2a;

/// <summary>The major and minor number of an A2A version. A patch number never affects compatibility (A2A 1.0 specification, section 3.6).</summary>
public readonly record struct A2aVersion(int Major, int Minor)
{
    /// <summary>Version 1.0, which this peer supports over JSON-RPC and HTTP+JSON.</summary>
    public static A2aVersion Current => new(1, 0);

    /// <summary>Version 0.3, which this peer supports over JSON-RPC.</summary>
    public static A2aVersion Legacy => new(0, 3);

    /// <summary>Parses a version such as "1", "1.0", "0.3.0" or "1.0.0-rc1". Returns null for any other text.</summary>
    public static A2aVersion? Parse(string text) => Version.TryParse($"{text.Split('-')[0]}.0", out var version) ? new(version.Major, version.Minor) : null;

    /// <summary>Returns whether this peer implements the version in a binding.</summary>
    public bool IsSupported(bool isJsonRpc) => this == Current || (isJsonRpc && this == Legacy);
}
