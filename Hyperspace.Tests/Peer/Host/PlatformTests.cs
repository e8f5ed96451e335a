using System.ComponentModel;
using System.Reflection;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Host.Process;

namespace Hyperspace.Tests.Host;

/// <summary>Tests the support for other platforms as far as any platform can. <c>packaging/smoke</c> tests the rest.</summary>
public sealed class PlatformTests
{
    [Theory]
    [InlineData("", "\"\"")]
    [InlineData("a\" & b", "\"a\"\" & b\"")]
    [InlineData(@"C:\a b\", "\"C:\\a b\\\\\"")]
    public void Batch_file_argument_stays_inside_its_quotes(string argument, string expected) => Assert.Equal(expected, Programs.QuoteForBatch(argument));

    [Fact]
    public void Batch_file_argument_with_a_line_break_is_rejected() => Assert.Throws<Win32Exception>(() => Programs.QuoteForBatch("a\nb"));

    [Fact]
    public void Synced_database_flushes_the_drive_cache_on_macOS()
    {
        using var database = new SqliteDatabase(SqliteFile.InMemory, "") { IsSynced = true };

        Assert.Equal(1L, database.Writer.Scalar("PRAGMA fullfsync"));
    }

    [Fact]
    public void Packed_build_keeps_every_assembly_that_the_peer_refers_to()
    {
        var unused = new Regex(XDocument.Load(GetProjectFile()).Descendants("UnusedAssemblies").Single().Value);
        var shipped = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Select(Path.GetFileNameWithoutExtension)
            .ToHashSet();
        var reached = new List<Assembly> { typeof(PeerProcess).Assembly };
        for (var i = 0; i < reached.Count; i++)
        {
            reached.AddRange(reached[i].GetReferencedAssemblies().Where(name => shipped.Remove(name.Name)).Select(name => Assembly.Load(name.Name!)));
        }

        Assert.DoesNotContain(reached, assembly => unused.IsMatch(Path.GetFileName(assembly.Location)));
    }

    private static string GetProjectFile() => Repository.PathOf("Hyperspace.Host/Hyperspace.Host.csproj");
}
