using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Coreutil.Applets.CloudInit;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

// coreos-cloudinit(8), SSH KEYS. The keys change in this process, because the second one needs root.
// The letters a, b and c stand for whole keys, whose comments they are.
public sealed partial class KeyRemovalTests : IDisposable
{
    private const string Both = "#cloud-config\nssh_authorized_keys: [a, b]";
    private const string OnlyA = "#cloud-config\nssh_authorized_keys: [a]";
    private const string NoKeys = "#cloud-config\n";

    private readonly string _root = Directory.CreateTempSubdirectory("keys").FullName;
    private readonly List<string> _log = [];
    private Action<Action> _helper = change => change();

    public KeyRemovalTests()
    {
        Directory.CreateDirectory($"{_root}/etc");
        Directory.CreateDirectory($"{_root}/core/.ssh");
        File.WriteAllText($"{_root}/etc/passwd", "core:x:500:500::/core:/bin/sh\nann:x:501:501::/ann:/bin/sh\n");
    }

    private string RecordPath => $"{_root}/workspace/ssh-keys.json";

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(OnlyA, "/first", "a")]
    [InlineData(OnlyA, "/second", "a")]
    [InlineData(OnlyA + "\nunknown: 1", "/first", "a")]
    [InlineData("#cloud-config\nssh_authorized_keys: []", "/first", "")]
    [InlineData(NoKeys, "/first", "")]
    [InlineData("#cloud-config\nusers: [{name: core, ssh_authorized_keys: [\"b\\nc\"]}]\nssh_authorized_keys: [a]", "/first", "a b c")]
    [InlineData(NoKeys, "/second", "a b")]
    [InlineData("#!/bin/sh\n", "/first", "a b")]
    [InlineData("", "/first", "a b")]
    public async Task A_key_goes_when_it_has_left_the_text_and_one_of_a_person_stays(string later, string source, string expected)
    {
        Write("core/.ssh/authorized_keys", "mine\n");
        await ApplyAsync(Both);

        Assert.True(await ApplyAsync(later, source));

        Assert.Equal($"mine {expected}".TrimEnd(), KeysOf("core"));
    }

    [Fact]
    public async Task A_pipe_without_keys_is_not_the_earlier_text()
    {
        await ApplyAsync(Both, source: null);

        await ApplyAsync(NoKeys, source: null);

        Assert.Equal("a b", KeysOf("core"));
    }

    [Fact]
    public async Task A_user_that_leaves_the_text_loses_its_keys()
    {
        await ApplyAsync(OnlyA + "\nusers: [{name: ann, ssh_authorized_keys: [b]}]");

        await ApplyAsync(OnlyA);

        Assert.Equal(("a", ""), (KeysOf("core"), KeysOf("ann")));
    }

    [Fact]
    public async Task A_user_that_the_machine_no_longer_has_is_forgotten()
    {
        await ApplyAsync("#cloud-config\nusers: [{name: ann, ssh_authorized_keys: [b]}]");
        Write("etc/passwd", "");

        Assert.True(await ApplyAsync(NoKeys));

        Assert.Empty(KeyRecord.Read(RecordPath)!.Sets);
    }

    [Theory]
    [InlineData("ssh_authorised_keys: [a, b]")]
    [InlineData("ssh_authorized_keys: [a, b")]
    [InlineData("ssh_authorized_keys: [a]\nhostname: a_b")]
    [InlineData("users: [{name: core, coreos_ssh_import_github: core}]")]
    public async Task A_text_that_may_be_misread_fails_and_locks_nobody_out_until_it_is_corrected(string lines)
    {
        await ApplyAsync(Both);

        Assert.False(await ApplyAsync(NoKeys + lines));
        Assert.Equal("a b", KeysOf("core"));

        Assert.True(await ApplyAsync(NoKeys));
        Assert.Equal("", KeysOf("core"));
    }

    [Theory]
    [InlineData("typo", "a b typo")]
    [InlineData("a, typo", "a b typo")]
    public async Task A_mistyped_key_replaces_no_key_of_its_user_until_it_is_corrected(string keys, string expected)
    {
        await ApplyAsync(Both + "\nusers: [{name: ann, ssh_authorized_keys: [b]}]");

        Assert.False(await ApplyAsync(NoKeys + $"ssh_authorized_keys: [{keys}]\n" + "users: [{name: ann, ssh_authorized_keys: [c]}]"));
        Assert.Equal((expected, "c"), (KeysOf("core"), KeysOf("ann")));

        Assert.True(await ApplyAsync(OnlyA));
        Assert.Equal("a", KeysOf("core"));
    }

    [Fact]
    public async Task A_key_of_the_metadata_goes_only_when_it_has_left_the_metadata_and_the_text()
    {
        await ApplyAsync(Both, metadata: ["b", "m"]);

        await ApplyAsync(OnlyA);
        Assert.Equal("a b m", KeysOf("core"));

        await ApplyAsync("#!/bin/sh\n", metadata: ["a"]);
        await ApplyAsync("#!/bin/sh\n", metadata: []);
        Assert.Equal("a", KeysOf("core"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_next_run_completes_a_change_that_a_crash_has_cut_off(bool hasChanged)
    {
        await ApplyAsync(Both);
        _helper = change =>
        {
            if (hasChanged)
            {
                change();
            }

            throw new OperationCanceledException();
        };
        await Assert.ThrowsAsync<OperationCanceledException>(() => ApplyAsync("#cloud-config\nssh_authorized_keys: [c]"));
        _helper = change => change();

        await ApplyAsync(OnlyA);

        Assert.Equal("a", KeysOf("core"));
    }

    [Theory]
    [InlineData("COREOS_PRIVATE_IPV4=10.0.0.1\n", "earlier a")]
    [InlineData("LANG=C\n", "earlier a b")]
    public async Task A_key_that_is_there_already_is_taken_over_only_after_a_release_without_a_record(string environment, string expected)
    {
        Write("etc/environment", environment);
        Write("core/.ssh/authorized_keys", "earlier\na\nb\n");
        await ApplyAsync(Both);

        await ApplyAsync(OnlyA);

        Assert.Equal(expected, KeysOf("core"));
    }

    [Theory]
    [InlineData("COREOS_PRIVATE_IPV4=10.0.0.1\n", "a")]
    [InlineData("", "a b")]
    public async Task The_keys_of_a_second_text_are_taken_over_like_those_of_the_first(string environment, string expected)
    {
        Write("etc/environment", environment);
        Directory.CreateDirectory($"{_root}/ann/.ssh");
        Write("ann/.ssh/authorized_keys", "a\nb\n");
        await ApplyAsync(Both);
        Write("etc/environment", "COREOS_PRIVATE_IPV4=10.0.0.1\n");
        await ApplyAsync(NoKeys + "users: [{name: ann, ssh_authorized_keys: [a, b]}]", "/second");

        await ApplyAsync(NoKeys + "users: [{name: ann, ssh_authorized_keys: [a]}]", "/second");

        Assert.Equal(expected, KeysOf("ann"));
    }

    [Fact]
    public async Task Only_the_first_run_for_a_user_takes_keys_over()
    {
        Write("etc/environment", "COREOS_PRIVATE_IPV4=10.0.0.1\n");
        await ApplyAsync(OnlyA);
        Write("core/.ssh/authorized_keys", "a\nb\n");
        await ApplyAsync(Both);

        await ApplyAsync(OnlyA);

        Assert.Equal("a b", KeysOf("core"));
    }

    [Theory]
    [InlineData("{")]
    [InlineData("{\"format\":1}")]
    [InlineData("{\"format\":2,\"sets\":[],\"takesOver\":false}")]
    public async Task With_an_unreadable_record_keys_arrive_and_none_goes(string record)
    {
        await ApplyAsync(Both);
        Write("workspace/ssh-keys.json", record);

        Assert.False(await ApplyAsync("#cloud-config\nssh_authorized_keys: [c]"));

        Assert.Equal(("a b c", record), (KeysOf("core"), Read(RecordPath)));
        Assert.Contains(_log, line => line.Contains("ssh-keys.json is damaged", StringComparison.Ordinal));
    }

    private static string Read(string path) => File.ReadAllText(path);

    private void Write(string path, string text) => File.WriteAllText($"{_root}/{path}", WithKeys(text));

    private string KeysOf(string user) =>
        string.Join(' ', File.ReadAllLines($"{_root}/{user}/.ssh/authorized_keys").Select(line => line.Split(' ')[^1]));

    private static string WithKeys(string text) => Letter().Replace(text, $"{KeyLinesTests.Key} $0");

    [GeneratedRegex(@"(?<=\b|\\n)[abc]\b")]
    private static partial Regex Letter();

    private async Task<bool> ApplyAsync(string text, string? source = "/first", string[]? metadata = null)
    {
        var data = new MachineData(Encoding.UTF8.GetBytes(WithKeys(text))) { Source = source };
        data = metadata is null ? data : data with { AuthorizedKeys = [.. metadata.Select(WithKeys)] };
        var setup = new MachineSetup(new RootedPath(_root), RunAsync, ["systemctl"], _log.Add);
        var userData = UserData.Read(data, DaemonChecks.All, new(_ => null, []));
        return await userData.ApplyAsync(setup, "/workspace", TestContext.Current.CancellationToken) && !setup.KeepsUnlistedKeys;
    }

    private Task<int> RunAsync(string program, IReadOnlyList<string> arguments, string input, CancellationToken cancel)
    {
        var change = JsonSerializer.Deserialize(input, KeyJson.Default.KeyChange)!;
        _helper(() => AuthorizedKeys.Change($"{_root}/{arguments[^1]}", change, _log.Add));
        return Task.FromResult(0);
    }
}
