using System.Text.RegularExpressions;
using Coreutil.Fleet.Messages;

namespace Coreutil.Tests.Fleet;

public sealed partial class HintTests
{
    [Fact]
    public void A_name_reaches_the_command_as_it_is()
    {
        Assert.Equal("""  "fleetctl why 'a\x2db.mount'"  """.Trim(), Hint.Of("why", @"a\x2db.mount"));
        Assert.Equal("'fleetctl rollback --abort --app shop 3'", Hint.ForApp("shop", "rollback --abort", "3"));
    }

    [Fact]
    public void No_message_puts_a_name_into_a_command_by_itself()
    {
        var others = Repository.Sources("src", "*.cs").Where(path => Path.GetFileName(path) is not ("Hint.cs" or "SshSettings.cs"));

        Assert.DoesNotContain(others.SelectMany(File.ReadLines), OwnCommand().IsMatch);
    }

    [GeneratedRegex("""['"]fleetctl [^'"]*\{""")]
    private static partial Regex OwnCommand();
}
