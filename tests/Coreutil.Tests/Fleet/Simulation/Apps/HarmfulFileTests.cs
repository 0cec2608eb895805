using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/file-checks.md. No command has an option for its safety.
public sealed class HarmfulFileTests : IDisposable
{
    private const string Oneshot = "Type=oneshot\n";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("Service", "Usr=nobody", "did you mean User=?")]
    [InlineData("X-Fleet", "Bakup=vault", "did you mean Backup=?")]
    [InlineData("Service", "Bakup=vault", "did you mean Backup= in [X-Fleet]?")]
    [InlineData("X-Fleet", "Password=team", "did you mean RoutePassword=?")]
    [InlineData("X-Fleet", "BasicAuth=team", "did you mean RoutePassword=?")]
    [InlineData("Unit", "Usr=nobody", "unknown setting Usr=")]
    [InlineData("X-Fleet", "Usr=nobody", "unknown setting Usr=")]
    [InlineData("Service", "OnCalendar=daily", "unknown setting OnCalendar=")]
    [InlineData("Timer", "OnCalendar=daily", "[Timer] has no effect")]
    [InlineData("Colours", "Colour=red", "unknown section [Colours]")]
    [InlineData("Service", "Restart=allways", "allways")]
    [InlineData("Service", "ReadOnlyPaths=\"srv\"", "not absolute")]
    [InlineData("Unit", "After=\"db.service\"", "Failed to add dependency")]
    [InlineData("Service", "MemoryLimit=1G", "use MemoryMax=")]
    [InlineData("Service", "ExecStop=/bin/a && /bin/b", "no shell reads the line")]
    [InlineData("X-Fleet", "Global=ture", "the unit is not global")]
    [InlineData("X-Fleet", "BackupCalendar=daily", "no effect without Backup=")]
    public void A_line_that_does_not_do_what_it_says_is_refused_until_it_is_a_comment(string section, string line, string words)
    {
        string refusal = _fleet.Expect(1, $"deploy {_fleet.Files(("web", $"{Text("v1")}[{section}]\n{line}\n"))}");

        refusal.Says(words);
        refusal.Says("web.service:5: ");
        refusal.Says("begin it with #");
        Assert.Empty(_fleet.Registry.Jobs);
        _fleet.Type($"deploy {_fleet.Files(("web", $"{Text("v1")}[{section}]\n#{line}\n"))}");
    }

    [Theory]
    [InlineData("Service", "QuantumIsolation=yes")]
    [InlineData("X-Fleet", "Colour=red")]
    [InlineData("Service", "StandardOutput=syslog")]
    [InlineData("Service", "ReadWritePaths=\"/srv/a b\"")]
    [InlineData("X-Fleet", "ImageVolumes=keep")]
    public void A_line_without_a_known_harm_is_a_note_that_only_strict_refuses(string section, string line)
    {
        string file = _fleet.Files(("web", $"{Text("v1")}[{section}]\n{line}\n"));

        _fleet.Expect(1, $"deploy --strict {file}").Says($"{file}:5: ");
        _fleet.Type($"deploy {file}").Says($"Note: {file}:5: ");
    }

    [Fact]
    public void The_instance_of_a_template_is_never_empty() =>
        Assert.DoesNotContain(
            "web@.service:",
            _fleet.Type($"deploy {_fleet.Files(("web@", Text("v1", "Instances=1", "User=%i\n[Unit]\nAfter=%i.device\n")))}"),
            StringComparison.Ordinal);

    [Fact]
    public void A_value_is_text_even_if_it_looks_like_the_syntax_of_a_shell()
    {
        _fleet.Type($"deploy --set V=a&&b {_fleet.Files(("web", Text("v1 @V@")))}");

        _fleet.Registry.Jobs["web.service"].Unit.Text.Says("ExecStart=/bin/v1 a&&b\n");
    }

    [Fact]
    public void A_misspelt_name_of_a_value_does_not_fall_back_on_its_default()
    {
        string folder = _fleet.Folder(("web", Text("@USERS@")));
        _fleet.Write("default.values", "USERS=none\n");

        _fleet.Expect(1, $"deploy --app a --set USER=team {folder}").Says("--set USER has no effect");

        Assert.Empty(_fleet.Registry.Jobs);
        _fleet.Type($"deploy --app a --set-file {_fleet.Write("shared.values", "USER=team\n")} {folder}");
    }

    [Fact]
    public void A_misspelt_value_or_ending_is_refused_although_no_stored_file_changes()
    {
        string folder = _fleet.Folder(("web", Text("@USERS@")));
        _fleet.Write("default.values", "USERS=none\n");
        _fleet.Type($"deploy --app a {folder}");

        _fleet.Expect(1, $"deploy --app a --set USER=team {folder}").Says("--set USER has no effect");
        _fleet.Write("db.servcie", Text("v1"));
        _fleet.Expect(1, $"deploy --app a {folder}").Says("db.servcie is skipped");
    }

    [Theory]
    [InlineData("Once=true")]
    [InlineData("Once=false")]
    public void A_command_that_a_failover_would_repeat_needs_a_choice(string choice)
    {
        _fleet.Expect(1, $"deploy {_fleet.Files(("job", Text("quick", "", Oneshot)))}").Says(choice);
        Assert.Empty(_fleet.Runs);

        _fleet.Type($"deploy {_fleet.Files(("job", Text("quick", choice, Oneshot)))}");

        Assert.Single(_fleet.RunsOf("job"));
    }

    [Theory]
    [InlineData("start")]
    [InlineData("load")]
    [InlineData("submit")]
    public void Only_a_file_that_fleet_1_could_run_is_created_with_its_mistakes(string command)
    {
        var plain = ("plain", Text("v1", "Conflict=db.service", "Usr=nobody\n"));

        _fleet.Expect(1, $"{command} {_fleet.Files(plain, ("site", Text("v1", "Port=auto\nBakup=vault")))}").Says("mean Backup=?");
        Assert.Empty(_fleet.Registry.Jobs);

        _fleet.Type($"{command} {_fleet.Files(plain)}").Says("plain.service:4: unknown setting Usr=");
    }

    [Fact]
    public void A_local_file_is_not_run_with_a_misspelt_user()
    {
        _fleet.Expect(1, $"run {_fleet.Files(("job", Text("quick", "", "Usr=nobody\n")))}").Says("did you mean User=?");

        Assert.Empty(_fleet.Runs);
    }

    [Fact]
    public void A_stored_file_with_a_harm_goes_on_until_it_changes()
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Deploy(("web@", Misspelt("v1")));
        _fleet.Finish();
        _fleet.Type("scale web 2");

        _fleet.Type($"deploy {_fleet.Files(("web@", $"{Misspelt("v1")}Instances=3\n"), ("db", Text("v1")))}").Says("Note: ");
        _fleet.SetSecret("pw", "two");
        _fleet.Expect(1, $"deploy {_fleet.Files(("web@", Misspelt("v2")))}").Says("did you mean User=?");
        _fleet.Type($"deploy {_fleet.Files(("web@", Text("v2", "Credential=pw")))}");
        _fleet.Type("rollback");

        Assert.Equal("db=v1 web@1=v1 web@2=v1 web@3=v1", _fleet.Programs());

        static string Misspelt(string program) => Text(program, "Credential=pw", "Usr=nobody\n");
    }

    [Fact]
    public void A_template_that_was_only_submitted_does_not_excuse_its_running_instances()
    {
        _fleet.Start(Text("v1"), "web@1");
        string file = _fleet.Files(("web@", Text("v2", "", "Usr=nobody\n")));
        _fleet.Type($"submit {file}");

        _fleet.Expect(1, $"deploy {file}").Says("did you mean User=?");
    }
}
