using System.Collections.Immutable;
using System.Net.Sockets;
using System.Text.Json;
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
    [InlineData(0, "", StartResult.Done)]
    [InlineData(1, "A dependency job for a.service failed.", StartResult.Failed)]
    public async Task An_older_unitd_tells_the_result_of_a_start_to_a_waiting_request(int code, string error, StartResult result)
    {
        var older = new UnitdReply { Units = [new("a.service", "loaded", "inactive", "dead", "A", Job: "start")] };
        var asked = AnswerAsync(older);
        await _client.ReadStatesAsync(["a.service"], Cancel);
        await asked;

        // The start and the list of jobs have a connection each, in this order.
        var starting = _client.StartAsync("a.service", Cancel);
        await using var start = new NetworkStream(await _listener.AcceptAsync(Cancel), ownsSocket: true);
        using var reader = new StreamReader(start);
        Assert.True(JsonSerializer.Deserialize((await reader.ReadLineAsync(Cancel))!, UnitdJson.Default.UnitdRequest)!.IsWaiting);
        await AnswerAsync(older);
        await starting.Soon();
        Assert.Equal(StartResult.Pending, await ReadAsync());

        var reply = new UnitdReply { ExitCode = code, Error = error };
        await start.WriteAsync(JsonSerializer.SerializeToUtf8Bytes(reply, UnitdJson.Default.UnitdReply), Cancel);
        await start.WriteAsync("\n"u8.ToArray(), Cancel);
        StartResult seen;
        do
        {
            seen = await ReadAsync();
        }
        while (seen == StartResult.Pending);
        Assert.Equal(result, seen);

        async Task<StartResult> ReadAsync()
        {
            var answering = AnswerAsync(older);
            var states = await _client.ReadStatesAsync(["a.service"], Cancel);
            await answering;
            return states["a.service"].LastStart;
        }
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
