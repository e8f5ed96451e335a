using Hyperspace.Actors.Guard;

namespace Hyperspace.Tests.Guard;

public class PersonalDataRedactorTests
{
    private static readonly PersonalDataRedactor Redactor = new(["/home/jane/src/acme-billing", "https://git.example.org/acme-corp/acme-billing.git", "jo"]);

    [Theory]
    [InlineData("cat /home/jane/src/acme-billing/a.cs:3", "cat [redacted:path].cs:3")]
    [InlineData(@"type C:\Users\jane\notes.txt", "type [redacted:path].txt")]
    [InlineData("open ~/notes and ./run.sh", "open [redacted:path] and [redacted:path].sh")]
    [InlineData("edit lib/Invoices/Sum.cs", "edit [redacted:path].cs")]
    [InlineData("using AcmeBilling.Sums; acme_billing_test", "using [redacted:name].Sums; [redacted:name]_test")]
    [InlineData("jo joins Jo", "[redacted:name] joins [redacted:name]")]
    [InlineData("jane_notes JaneNotes janes", "[redacted:name]_notes [redacted:name]Notes janes")]
    [InlineData("Author: Mary Ann Poe <poe@example.org>", "Author: [redacted:name] <[redacted:email]>")]
    [InlineData("git clone https://github.com/somebody/secret-thing", "git clone [redacted:repository]")]
    [InlineData("git@github.com:somebody/secret-thing.git", "git@github.com:[redacted:path].git")]
    [InlineData("yes and/or no </div> https://example.org/a/b.html > /dev/null", "yes and/or no </div> https://example.org/a/b.html > /dev/null")]
    [InlineData("go test ./... in 1/2 of the cases", "go test ./... in 1/2 of the cases")]
    public void Paths_and_names_are_redacted_and_other_text_is_preserved(string text, string expected) => Assert.Equal(expected, Redactor.Apply(text));

    [Fact]
    public void Name_is_redacted_when_many_long_names_are_configured()
    {
        var names = Enumerable.Range(0, 300).Select(i => string.Concat(Enumerable.Repeat($"N{(char)('a' + (i % 26))}", 22)) + i).ToList();
        Assert.Equal("by [redacted:name]", new PersonalDataRedactor([string.Join('/', names)]).Apply("by " + names[100]));
    }
}
