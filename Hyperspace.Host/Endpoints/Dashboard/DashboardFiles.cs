using System.Collections.Frozen;

namespace Hyperspace.Host.Endpoints.Dashboard;

/// <summary>A file of the dashboard.</summary>
/// <param name="Type">Its media type.</param>
/// <param name="Bytes">Its content.</param>
internal sealed record DashboardFile(string Type, byte[] Bytes);

/// <summary>The built page, which is part of this program: made of the folder <c>dashboard</c> by <c>dotnet fsi build.fsx -- dashboard</c>.</summary>
internal static class DashboardFiles
{
    /// <summary>What begins the names of these resources.</summary>
    private const string Prefix = "dashboard/";

    private static readonly FrozenDictionary<string, DashboardFile> Files = typeof(DashboardFiles)
        .Assembly.GetManifestResourceNames()
        .Select(name => (Resource: name, Path: name.Replace('\\', '/')))
        .Where(file => file.Path.StartsWith(Prefix, StringComparison.Ordinal))
        .ToFrozenDictionary(file => "/" + file.Path[Prefix.Length..], file => new DashboardFile(TypeOf(file.Path), Read(file.Resource)));

    /// <summary>The page for a browser that was let in.</summary>
    public static DashboardFile Page => Files["/index.html"];

    /// <summary>The page for any other.</summary>
    public static DashboardFile Locked => Files["/locked.html"];

    /// <summary>What the pages load, by its path, which is another one when its content is.</summary>
    public static DashboardFile? Find(string path) => path.StartsWith("/assets/", StringComparison.Ordinal) ? Files.GetValueOrDefault(path) : null;

    private static byte[] Read(string resource)
    {
        using var stream = typeof(DashboardFiles).Assembly.GetManifestResourceStream(resource)!;
        var bytes = new byte[stream.Length];
        stream.ReadExactly(bytes);
        return bytes;
    }

    private static string TypeOf(string path) =>
        Path.GetExtension(path) switch
        {
            ".html" => "text/html; charset=utf-8",
            ".js" => "text/javascript; charset=utf-8",
            ".css" => "text/css; charset=utf-8",
            ".svg" => "image/svg+xml",
            var other => throw new InvalidOperationException($"The dashboard has no files that end with '{other}'."),
        };
}
