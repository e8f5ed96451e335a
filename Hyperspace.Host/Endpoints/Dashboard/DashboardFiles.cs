using System.Collections.Frozen;

namespace Hyperspace.Host.Endpoints.Dashboard;

/// <summary>A static file of the dashboard.</summary>
/// <param name="ContentType">The file's media type.</param>
/// <param name="Bytes">The file's content.</param>
internal sealed record DashboardFile(string ContentType, byte[] Bytes);

/// <summary>
/// The dashboard's static files, embedded in this assembly. They are built from the <c>dashboard</c> folder by <c>dotnet fsi build.fsx -- dashboard</c>.
/// </summary>
internal static class DashboardFiles
{
    /// <summary>The name prefix of the dashboard's embedded resources.</summary>
    private const string Prefix = "dashboard/";

    private static readonly FrozenDictionary<string, DashboardFile> Files = typeof(DashboardFiles)
        .Assembly.GetManifestResourceNames()
        .Select(name => (Resource: name, Path: name.Replace('\\', '/')))
        .Where(file => file.Path.StartsWith(Prefix, StringComparison.Ordinal))
        .ToFrozenDictionary(file => "/" + file.Path[Prefix.Length..], file => new DashboardFile(GetContentType(file.Path), Read(file.Resource)));

    /// <summary>The dashboard's page.</summary>
    public static DashboardFile Page => Files["/index.html"];

    /// <summary>Returns the asset at a path, or null if there is none. An asset's path changes whenever its content changes.</summary>
    public static DashboardFile? Find(string path) => path.StartsWith("/assets/", StringComparison.Ordinal) ? Files.GetValueOrDefault(path) : null;

    private static byte[] Read(string resource)
    {
        using var stream = typeof(DashboardFiles).Assembly.GetManifestResourceStream(resource)!;
        var bytes = new byte[stream.Length];
        stream.ReadExactly(bytes);
        return bytes;
    }

    private static string GetContentType(string path) =>
        Path.GetExtension(path) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".js" => "text/javascript; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".md" => "text/markdown; charset=utf-8",
            ".svg" => "image/svg+xml",
            var other => throw new InvalidOperationException($"Unsupported dashboard file extension '{other}'."),
        };
}
