using System.Globalization;
using System.Text;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Persistence;

/// <summary>The file that lists lost or dropped data, one notice per line. Every start and <c>doctor</c> show the notices until the user deletes it.</summary>
public static class DataNotices
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string FileName = "notices.txt";

    private const int MaxNotices = 50;

    /// <summary>Returns the notices. The first sentence of each states the problem, and the rest is the remedy.</summary>
    public static IReadOnlyList<string> Read(string directory) =>
        [.. ReadLines(directory).Select(notice => $"{notice} To dismiss this notice, delete {Path.Combine(directory, FileName)}.")];

    /// <summary>Adds a notice, unless it was already added today.</summary>
    internal static void Add(string directory, string notice)
    {
        var dated = string.Create(CultureInfo.InvariantCulture, $"{RealTime.Clock.GetUtcNow():yyyy-MM-dd}: {notice}");
        var lines = ReadLines(directory).Union([dated]).TakeLast(MaxNotices);
        PrivateFiles.Write(Path.Combine(directory, FileName), Encoding.UTF8.GetBytes(string.Join('\n', lines) + "\n"));
    }

    /// <summary>Adds a notice about a lasting condition, unless it is already listed.</summary>
    internal static void AddOnce(string directory, string notice)
    {
        if (!ReadLines(directory).Any(line => line.EndsWith(notice, StringComparison.Ordinal)))
        {
            Add(directory, notice);
        }
    }

    private static string[] ReadLines(string directory)
    {
        var path = Path.Combine(directory, FileName);
        return File.Exists(path) ? File.ReadAllLines(path) : [];
    }
}
