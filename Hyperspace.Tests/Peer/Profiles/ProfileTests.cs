using Hyperspace.Benchmarks.Profiles;

namespace Hyperspace.Tests.Profiles;

public class ProfileTests
{
    private const string HyperspaceFrame =
        "instance void [Hyperspace.Actors] Hyperspace.Actors.State.SessionActor::OnCommand(class [Akka]Akka.Actor.IActorRef)[OptimizedTier1]";

    [Theory]
    [InlineData(
        "other Hyperspace code",
        ".NET TP Worker",
        "instance void [System.Private.CoreLib] System.Collections.Generic.List`1[System.__Canon]::Add(!0)[OptimizedTier1]"
    )]
    [InlineData(
        "other Hyperspace code",
        ".NET TP Worker",
        "class [Akka]Akka.Actor.Props [System.Private.CoreLib] System.Lazy`1[Akka.Actor.Props]::get_Value()[PreJIT]"
    )]
    [InlineData("Akka", ".NET TP Worker", "instance void [Akka] Akka.Actor.FutureActorRef`1[System.__Canon]::TellInternal(object)[OptimizedTier1]")]
    [InlineData("disk syncs", "journal", "fsync")]
    [InlineData("compiling", ".NET Tiered Com", "futex_wait")]
    public void Sample_is_attributed_to_the_innermost_frame_with_a_known_component(string part, string thread, string innermost)
    {
        var profile = Profile.Parse("load", Sample(thread, innermost, HyperspaceFrame) + Sample(".NET TP Worker", HyperspaceFrame));

        Assert.Equal(2, profile.Samples);
        Assert.Equal(part == "other Hyperspace code" ? 100 : 50, profile.Percent[part]);
        Assert.Equal(new MethodShare("Hyperspace.Actors.State.SessionActor::OnCommand", profile.Percent["other Hyperspace code"]), profile.Costliest);
    }

    [Fact]
    public void Profile_without_symbol_names_throws() =>
        Assert.Throws<InvalidOperationException>(() => Profile.Parse("load", Sample(".NET TP Worker", "[unknown]")));

    private static string Sample(string thread, params string[] frames) =>
        $"{thread} \n\tffffffff81000000 futex_wake ([kernel.kallsyms])\n{string.Concat(frames.Select(frame => $"\t    7f3a10 {frame} (perf-1.map)\n"))}\n";
}
