using System.Reflection;
using Hyperspace.Actors;
using Hyperspace.Actors.Persistence.Journal;

namespace Hyperspace.Tests.Engine;

public class PeerFormatsTests
{
    [Fact]
    public void Every_journal_format_is_listed_as_required_for_a_new_leader()
    {
        var formats = typeof(PeerFormats)
            .Assembly.GetTypes()
            .Where(type => !type.ContainsGenericParameters)
            .SelectMany(type => type.GetProperties(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic))
            .Where(property => property.PropertyType == typeof(JournalFormat))
            .Select(property => (JournalFormat)property.GetValue(null)!)
            .ToList();
        Assert.NotEmpty(formats);
        var known = PeerFormats.All.Select(name => name[(name.IndexOf('/', StringComparison.Ordinal) + 1)..]).ToHashSet();
        Assert.Empty(formats.SelectMany(format => format.Manifests).Except(known));
    }
}
