using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Loading;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/reference/application-rules.md
public sealed class PlaceholdersTests
{
    [Theory]
    [InlineData("Environment=A=@V@ B=@APP@", "x y", "Environment=A=\"x y\" B=shop")]
    [InlineData("Environment=A=me@@V@ B=@@V@@", "@APP@", "Environment=A=me@@APP@ B=@V@")]
    [InlineData("ExecStart=/bin/a @V@ b", ";", "ExecStart=/bin/a \";\" b")]
    [InlineData("ExecStart=/bin/a '@V@'", "$A 5% it's", @"ExecStart=/bin/a '$$A 5%% it\'s'")]
    [InlineData("# @UNSET@\nCPUQuota=@V@", "50%", "CPUQuota=50%")]
    [InlineData("WorkingDirectory=@V@", "/a b%h", "WorkingDirectory=/a b%%h")]
    [InlineData("ExecStart=-:/bin/a @V@", "$A", @"ExecStart=-:/bin/a \x24A")]
    [InlineData("Nice=1\n[Container]\nUser=@V@", "a$b", "Nice=1\n\n[Container]\nUser=a$$b")]
    [InlineData("StandardInputText=@V@", @"a\n b", @"StandardInputText=a\\n b")]
    public void A_value_is_written_in_the_syntax_of_its_setting(string line, string value, string expected) =>
        Assert.Equal($"[Service]\n{expected}\n", Fill(line, value).Serialise());

    [Theory]
    [InlineData("User=@W@", "x", "web.service:2: @W@ is not set")]
    [InlineData("User=@V@", "", "would reset User=")]
    [InlineData("Environment=A=@V@", "x\nUser=root", "line break")]
    [InlineData("WorkingDirectory=@V@", "/a\\ ", "ends with a backslash")]
    [InlineData("StateDirectory=@V@", "a b", "one value")]
    [InlineData("[X-Fleet]\nCredential=@V@", "a%i", "has %i")]
    [InlineData("StateDirectory=@V@", "a\\", "one value")]
    [InlineData("User=@V@", " ", "would reset User=")]
    [InlineData("BindPaths=@V@", "/a /b", "one value")]
    [InlineData("[Install]\nWantedBy=@V@", "a b", "one value")]
    [InlineData("[X-Fleet]\nRoute=@V@", "a.test b.test", "one value")]
    [InlineData("[X-Fleet]\nConflicts=@V@", "a b", "one value")]
    [InlineData("[X-Fleet]\nFetch=@V@", "./a dir=b", "one value")]
    [InlineData("[X-Fleet]\nMachineMetadata=\"a=@V@\"", "b\" \"c=d", "one value")]
    [InlineData("[Container]\nHealthCmd=@V@", "\"a b\"", "one value")]
    [InlineData("[Container]\nHealthCmd=\"@V@\"", "a\" b", "one value")]
    public void A_value_that_cannot_stay_one_value_is_refused(string line, string value, string reason) =>
        Assert.Contains(reason, Assert.Throws<FleetApiException>(() => Fill(line, value)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("A=@V@")]
    [InlineData("\"A=@V@\"")]
    [InlineData("A='@V@'")]
    public void Any_text_arrives_as_one_variable(string assignment)
    {
        var random = new Random(1);
        for (int round = 0; round < 500; round++)
        {
            string value = random.GetString(" \"'\\%$;#=@né", random.Next(6));

            var stored = UnitText.Read(Fill($"Environment={assignment}\nUser=u", value).Serialise());

            var variables = EnvironmentText.ParseAssignments(stored[0].Value, word => word.Replace("%%", "%", StringComparison.Ordinal));
            Assert.Equal((value, 2), (Assert.Single(variables).Value, stored.Length));
        }
    }

    [Fact]
    public void A_file_of_values_may_come_from_Windows_and_set_overrides_it()
    {
        string path = Path.GetTempFileName();
        File.WriteAllText(path, "# ours\r\nA = one\r\nB=two\r\n", System.Text.Encoding.Unicode);

        var (_, text) = new Placeholders(null, [path], ["B=three"]).Fill("a.service", "[Service]\r\n\r\nUser = @A@@B@\r\n");

        File.Delete(path);
        Assert.Equal("[Service]\n\nUser = onethree\n", text);
    }

    [Theory]
    [InlineData("APP=other", "set it with --app")]
    [InlineData("A-B=secret", "--set A-B: write NAME=VALUE")]
    public void A_bad_assignment_is_refused_without_its_value(string assignment, string reason) =>
        Assert.Throws<FleetApiException>(() => new Placeholders("shop", [], [assignment])).Message.Says(reason);

    [Theory]
    [InlineData("A=1\nB=\"$OTHER ${A}\"", 2)]
    [InlineData("A=1\n\nB=$A", 3)]
    [InlineData("B=www.${OF_ANOTHER_FILE}", 1)]
    [InlineData("A=1\nB=“x”", 2)]
    [InlineData("A=1\nB=2\nA='3'", 3)]
    [InlineData("A=1\nB='$A'\nC=\"\\$A\"\n#D=$A\nE=pa$word", null)]
    public void A_value_that_seems_to_ask_for_more_is_named(string text, int? line)
    {
        string path = Path.GetTempFileName();
        File.WriteAllText(path, text);

        var values = new Placeholders(null, [path], []);

        File.Delete(path);
        var remarks = values.Harms.Select(harm => harm.Text).Concat(values.Notes);
        Assert.Equal(line is null ? [] : [$"{path}:{line}"], remarks.Select(remark => remark.Split(": ")[0]));
    }

    [Theory]
    [InlineData("X-Fleet", "BackupCalendar=@V@", "03:00 UTC")]
    [InlineData("X-Fleet", "RouteHeader=Cache-Control: @V@", "public, max-age=60")]
    [InlineData("X-Fleet", "RouteHeader=Link: @V@", "</a>; rel=\"next\" title='a b'")]
    [InlineData("X-Fleet", "MachineMetadata=place=@V@", "New York")]
    [InlineData("Container", "HealthCmd=@V@", "curl -f \"http://localhost/\"")]
    [InlineData("Build", "File=@V@", "my app/Dockerfile")]
    [InlineData("Service", "StandardOutput=file:@V@", "/var/log/my app")]
    [InlineData("Mount", "Where=@V@", "/mnt/my disk")]
    public void A_setting_that_takes_its_whole_line_takes_blanks(string section, string line, string value) => Assert.Equal(
        line.Split('=', 2)[1].Replace("@V@", value, StringComparison.Ordinal),
        Assert.Single(Fill($"[{section}]\n{line}", value).Options).Value);

    private static UnitFile Fill(string line, string value) =>
        new Placeholders("shop", [], [$"V={value}"]).Fill("web.service", $"[Service]\n{line}\n").File;
}
