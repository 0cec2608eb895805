using System.Collections.Immutable;
using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Supervisor;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.Requests;
using Coreutil.Units;

namespace Coreutil.Tests.Supervisor;

/// <summary>fleet's unit manager on hosts without systemd. The test answers in place of unitd.</summary>
public sealed class UnitdClientTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;
    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private readonly UnitdClient _client;

    public UnitdClientTests()
    {
        string path = Path.Combine(_directory, "unitd.sock");
        _listener.Bind(new UnixDomainSocketEndPoint(path));
        _listener.Listen(8);
        _client = new(path);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _listener.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    // Otherwise the client could miss a change between the read and the wait, or wake repeatedly for the same change.
    [Fact]
    public async Task The_client_waits_for_changes_since_the_last_answer()
    {
        var asked = AnswerAsync(
            new UnitdReply { Generation = 5, Units = [new("a.service", "loaded", "active", "running", "A")] }, new UnitdReply { Generation = 7 }, new UnitdReply { Generation = 8 });

        var states = await _client.ReadStatesAsync(["a.service"], Cancel);
        await _client.WaitForChangeAsync(TimeSpan.FromMinutes(1), Cancel);
        await _client.WaitForChangeAsync(TimeSpan.FromMinutes(1), Cancel);

        Assert.Equal(new UnitState("loaded", "active", "running"), states["a.service"]);
        Assert.Equal([("states", 0L), ("wait", 5L), ("wait", 7L)], (await asked).Select(request => (request.Verb, request.Generation)));
    }

    // unitd may end while it answers.
    [Fact]
    public async Task An_incomplete_answer_is_a_failure_of_unitd()
    {
        var asking = _client.ReadStatesAsync(["a.service"], Cancel);
        using (var connection = await _listener.AcceptAsync(Cancel))
        {
            await connection.ReceiveAsync(new byte[4096], SocketFlags.None, Cancel);
            await connection.SendAsync("{\"Units\":[{\"Na"u8.ToArray(), SocketFlags.None, Cancel);
        }

        await Assert.ThrowsAsync<UnitdException>(() => asking);
    }

    [Fact]
    public async Task A_refusal_has_the_message_of_unitd()
    {
        var asked = AnswerAsync(new UnitdReply { ExitCode = 5, Error = "Failed to start a.service: Unit a.service not found." });

        var refusal = await Assert.ThrowsAsync<UnitdException>(() => _client.StartAsync("a.service", Cancel));

        Assert.Equal("Failed to start a.service: Unit a.service not found.", refusal.Message);
        Assert.Equal(["a.service"], Assert.Single(await asked).Names.AsEnumerable());
    }

    [Theory]
    [InlineData(null)]
    [InlineData("99.0.0")]
    public async Task A_unitd_of_another_version_executes_the_program_on_disk(string? version)
    {
        var current = new UnitdReply { Version = ProgramVersion.Current };
        var asked = AnswerAsync(new() { Version = version }, States(StartResult.Pending), new(), current);

        Assert.Null(await UpgradeAsync());
        Assert.Equal(["ping", "states", "daemon-reexec", "ping"], (await asked.Soon()).Select(request => request.Verb));
    }

    [Theory]
    [InlineData(true, "")]
    [InlineData(false, UnitdReply.Stopping)]
    public async Task A_unitd_is_left_alone_if_it_is_current_or_stops(bool isCurrent, string text)
    {
        var upgrading = UpgradeAsync();
        await AnswerLastAsync(new UnitdReply { Version = isCurrent ? ProgramVersion.Current : null, Text = text });

        Assert.Null(await upgrading);
    }

    [Fact]
    public async Task A_unitd_that_cannot_hand_over_its_units_is_not_asked_to()
    {
        var upgrading = UpgradeAsync();
        await AnswerLastAsync(new(), States(lastStart: null));

        var refusal = await Assert.ThrowsAsync<UnitdException>(() => upgrading);
        Assert.Contains($"'unitctl --state-dir {_directory} poweroff'", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failed_upgrade_is_a_warning_with_its_reason()
    {
        var upgrading = UpgradeAsync();
        await AnswerLastAsync(new(), States(StartResult.Pending), new() { ExitCode = 1, Error = "Failed to reexecute: no room" });

        Assert.EndsWith("daemon-reexec' succeeds. Failed to reexecute: no room", await upgrading, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_upgrade_that_brings_the_same_version_again_is_a_warning()
    {
        var upgrading = UpgradeAsync();
        await AnswerLastAsync(new(), States(StartResult.Pending), new(), new());

        Assert.Contains("replace that file too", await upgrading, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_unit_that_has_never_been_loaded_has_an_empty_journal()
    {
        var asked = AnswerAsync(new UnitdReply { ExitCode = 1, Error = "Unit a.service could not be found." });

        Assert.Empty(await _client.ReadJournalAsync("a.service", new(Lines: 10), Cancel).ToListAsync(Cancel));
        Assert.Equal("journal", Assert.Single(await asked).Verb);
    }

    [Fact]
    public async Task An_unreachable_unitd_is_reported_in_one_line()
    {
        _listener.Dispose();

        var failure = await Assert.ThrowsAsync<UnitdException>(() => _client.ReloadAsync(Cancel));

        Assert.StartsWith("no unitd answers on ", failure.Message, StringComparison.Ordinal);
    }

    private static UnitdReply States(StartResult? lastStart) =>
        new() { Units = [new("default.target", "loaded", "active", "active", "Default") { LastStart = lastStart }] };

    private Task<string?> UpgradeAsync() => new UnitdUpgrade(_directory).TryAsync(Cancel).Soon();

    /// <summary>Any further request fails.</summary>
    private async Task AnswerLastAsync(params UnitdReply[] replies)
    {
        await AnswerAsync(replies).Soon();
        _listener.Dispose();
    }

    /// <summary>Answers one connection for each reply. Returns the requests.</summary>
    private async Task<ImmutableArray<UnitdRequest>> AnswerAsync(params UnitdReply[] replies)
    {
        var asked = ImmutableArray.CreateBuilder<UnitdRequest>();
        foreach (var reply in replies)
        {
            await using var stream = new NetworkStream(await _listener.AcceptAsync(Cancel), ownsSocket: true);
            using var reader = new StreamReader(stream);
            asked.Add(JsonSerializer.Deserialize((await reader.ReadLineAsync(Cancel))!, UnitdJson.Default.UnitdRequest)!);
            await stream.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(reply, UnitdJson.Default.UnitdReply), Cancel);
            await stream.WriteAsync("\n"u8.ToArray(), Cancel);
        }

        return asked.ToImmutable();
    }
}
