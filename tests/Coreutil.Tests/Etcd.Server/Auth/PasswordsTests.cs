using System.Net;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Http;

namespace Coreutil.Tests.Etcd.Server.Auth;

/// <summary>A hash is slow on purpose. The server therefore computes it once for each password, and limits the number of computations at a time.</summary>
public sealed class PasswordsTests
{
    private static readonly string _hash = HashOf("right", workFactor: 4);
    private readonly Passwords _passwords = new();

    [Fact]
    [SlowTest]
    public async Task A_result_is_cached_and_wrong_guesses_do_not_displace_correct_passwords()
    {
        Assert.True(await _passwords.VerifyAsync("right", _hash, "here", CancellationToken.None));
        Assert.False(await _passwords.VerifyAsync("wrong", _hash, "here", CancellationToken.None));
        Assert.True(IsRemembered("wrong", _hash));
        for (int guess = 0; guess < 1001; guess++)
        {
            Assert.False(await _passwords.VerifyAsync($"{guess}", "no hash", "here", CancellationToken.None));
        }

        Assert.True(IsRemembered("right", _hash));
        Assert.False(IsRemembered("wrong", _hash));
    }

    [Theory]
    [InlineData("")]
    [InlineData("no hash")]
    [InlineData("$2")]
    [InlineData("$2a$xx$")]
    [InlineData("$2a$10$short")]
    public async Task A_record_without_a_hash_accepts_no_password(string record)
    {
        Assert.StartsWith("$2a$10$", Passwords.Hash("right", EtcdConfig.UsualPasswordCost), StringComparison.Ordinal);
        Assert.False(await _passwords.VerifyAsync("right", record, "here", CancellationToken.None).Soon());
    }

    [Fact]
    public async Task A_result_is_valid_for_one_stored_hash_only()
    {
        string other = HashOf("other", workFactor: 4);
        Assert.True(await _passwords.VerifyAsync("right", _hash, "here", CancellationToken.None));

        Assert.False(await _passwords.VerifyAsync("right", other, "here", CancellationToken.None));
        Assert.True(await _passwords.VerifyAsync("other", other, "here", CancellationToken.None));
    }

    [Fact]
    public async Task A_client_that_stops_waiting_delays_no_other()
    {
        string slow = HashOf("slow", workFactor: 10);
        for (int round = 0; round < 2; round++)
        {
            using var gone = new CancellationTokenSource();
            var computing = _passwords.VerifyAsync($"{round}", slow, "here", CancellationToken.None).AsTask();
            Task[] waiting = [.. ((string[])[slow, _hash]).Select(hash => _passwords.VerifyAsync("right", hash, "here", gone.Token).AsTask())];
            await gone.CancelAsync();
            await Task.WhenAll(waiting).ContinueWith(_ => { }, TaskScheduler.Default).Soon();
            Assert.False(await computing.Soon());
        }

        Assert.True(await _passwords.VerifyAsync("slow", slow, "here", CancellationToken.None).Soon());
        Assert.True(await _passwords.VerifyAsync("right", _hash, "here", CancellationToken.None).Soon());
    }

    [Theory]
    [SlowTest]
    [InlineData("here")]
    [InlineData("elsewhere")]
    public async Task Guesses_do_not_delay_users_who_know_the_password(string address)
    {
        string guessed = Passwords.Hash("guessed", EtcdConfig.UsualPasswordCost);
        using var stop = new CancellationTokenSource();
        Task<bool>[] guesses = [.. Enumerable.Range(0, 200).Select(guess => _passwords.VerifyAsync($"{guess}", guessed, "here", stop.Token).AsTask())];

        string right = Passwords.Hash("right", EtcdConfig.UsualPasswordCost);
        Assert.True(await _passwords.VerifyAsync("right", right, "here", CancellationToken.None));
        Assert.True(await _passwords.VerifyAsync("guessed", guessed, address, CancellationToken.None));

        Assert.True(guesses.Count(guess => guess.IsCompleted) < 100);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(guesses));
    }

    // A client without an answer sends its request again. The new request is answered with the old ones.
    [Fact]
    public async Task Requests_with_the_same_credentials_are_answered_together()
    {
        string guessed = Passwords.Hash("guessed", EtcdConfig.UsualPasswordCost);
        Task<bool>[] before = [Ask("0"), Ask("guessed")];
        Task<bool>[] guesses = [.. Enumerable.Range(1, 50).Select(guess => Ask($"{guess}"))];

        Assert.True(await Ask("guessed").Soon());

        Assert.True(await before[1].Soon());
        Assert.True(guesses.Count(guess => guess.IsCompleted) < 25);

        Task<bool> Ask(string password) => _passwords.VerifyAsync(password, guessed, "here", CancellationToken.None).AsTask();
    }

    // An attacker with many addresses guesses from each of them. A user who comes before the next guesses does not wait for them.
    [Fact]
    public async Task Addresses_without_wrong_guesses_are_served_first()
    {
        string guessed = Passwords.Hash("guessed", EtcdConfig.UsualPasswordCost);
        string[] addresses = ["a", "b"];
        Assert.False(await Ask("0", "a") || await Ask("0", "b"));
        _ = Ask("1", "a");
        var user = Ask("guessed", "here");
        Task<bool>[] guesses = [.. Enumerable.Range(2, 10).SelectMany(guess => addresses.Select(address => Ask($"{guess}", address)))];

        Assert.True(await user.Soon());

        Assert.True(guesses.Count(guess => guess.IsCompleted) < 10);

        Task<bool> Ask(string password, string address) => _passwords.VerifyAsync(password, guessed, address, CancellationToken.None).AsTask();
    }

    [Theory]
    [InlineData("10.0.0.1", "10.0.0.2", false)]
    [InlineData("10.0.0.1", "::ffff:10.0.0.1", true)]
    [InlineData("2001:db8:0:1::1", "2001:db8:0:1:ffff::9", true)]
    [InlineData("2001:db8:0:1::1", "2001:db8:0:2::1", false)]
    public void All_addresses_of_an_IPv6_network_count_as_one_client(string one, string other, bool isSame) =>
        Assert.Equal(isSame, Caller.AddressOf(IPAddress.Parse(one)) == Caller.AddressOf(IPAddress.Parse(other)));

    private static string HashOf(string password, int workFactor) => BCrypt.Net.BCrypt.HashPassword(password, workFactor);

    /// <summary>True if the result is returned at once.</summary>
    private bool IsRemembered(string password, string hash) => _passwords.VerifyAsync(password, hash, "here", CancellationToken.None).AsTask().IsCompleted;
}
