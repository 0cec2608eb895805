using System.Security.Cryptography;
using System.Text;

namespace Coreutil.Http;

/// <summary>
/// Verifies passwords with bcrypt. Each verdict is cached under a keyed digest, so that not every request costs the 60 ms of a hash.
/// The digest includes the stored hash, so a changed password takes effect at once. Hashes are computed one at a time, so that guesses use at most one core.
/// The source with the fewest wrong guesses comes first, and then the newest request. A client with the right password thus never waits behind many guesses.
/// </summary>
/// <param name="restClock">With it, a rest follows each wrong password, so that guesses use at most a quarter of a core.</param>
public sealed class Passwords(TimeProvider? restClock = null)
{
    /// <summary>bcrypt ignores all further bytes.</summary>
    public const int LongestPassword = 72;

    /// <summary>The cache size for wrong passwords. It is small because anybody can send them.</summary>
    private const int MaximumWrong = 1000;

    /// <summary>The cache size for right passwords. There is one per user, and one more for each changed password.</summary>
    private const int MaximumRight = 100_000;

    private const int RestPerWork = 3;

    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);
    private readonly Lock _lock = new();
    private readonly HashSet<string> _right = new(StringComparer.Ordinal);
    private readonly HashSet<string> _wrong = new(StringComparer.Ordinal);

    /// <summary>Passwords that wait for a verdict, by digest. Requests with the same credentials share one verdict.</summary>
    private readonly Dictionary<string, Question> _open = new(StringComparer.Ordinal);

    /// <summary>How many passwords were wrong, by address and user.</summary>
    private readonly Dictionary<string, int> _guesses = new(StringComparer.Ordinal);

    private Question? _computed;
    private long _asked;

    public static string Hash(string password, int cost) => BCrypt.Net.BCrypt.HashPassword(password, cost);

    /// <summary>A hash that matches no password.</summary>
    public static string OfNobody(int cost) => $"$2a${cost:00}$.....................................................";

    public async ValueTask<bool> VerifyAsync(string password, string hash, string address, CancellationToken cancel)
    {
        string digest = Convert.ToHexString(HMACSHA256.HashData(_key, Encoding.UTF8.GetBytes($"{hash}\n{password}")));
        Question? question;
        lock (_lock)
        {
            if (_right.Contains(digest) || _wrong.Contains(digest))
            {
                return _right.Contains(digest);
            }

            if (!_open.TryGetValue(digest, out question))
            {
                _open.Add(digest, question = new Question(digest, password, hash, $"{address} {hash}"));
            }

            question.Askers++;
            question.LastAsked = ++_asked;
            ComputeNext();
        }

        try
        {
            return await question.Verdict.Task.WaitAsync(cancel);
        }
        finally
        {
            lock (_lock)
            {
                // Keep the password that is being computed. Its verdict comes soon, and another request may need it.
                if (--question.Askers == 0 && question != _computed && _open.GetValueOrDefault(digest) == question)
                {
                    _open.Remove(digest);
                }
            }
        }
    }

    /// <summary>The caller must hold the lock.</summary>
    private void ComputeNext()
    {
        if (_computed is null && _open.Count > 0)
        {
            var next = _open.Values.MinBy(question => (_guesses.GetValueOrDefault(question.Source), -question.LastAsked))!;
            _computed = next;
            _ = Task.Run(() => ComputeAsync(next));
        }
    }

    private async Task ComputeAsync(Question question)
    {
        // A hash gets its own thread, because the pool has only one for each core.
        long begun = restClock?.GetTimestamp() ?? 0;
        bool isRight = await Task.Factory.StartNew(
            () => IsRight(question.Password, question.Hash), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        if (!isRight && restClock is not null)
        {
            await Task.Delay(RestPerWork * restClock.GetElapsedTime(begun), restClock);
        }

        lock (_lock)
        {
            _computed = null;
            _open.Remove(question.Digest);
            Remember(question, isRight);
            ComputeNext();
        }

        question.Verdict.SetResult(isRight);
    }

    /// <summary>Right and wrong passwords have separate caches, so that guesses cannot displace right passwords.</summary>
    private void Remember(Question question, bool isRight)
    {
        if (isRight)
        {
            if (_right.Count >= MaximumRight)
            {
                _right.Clear();
            }

            _right.Add(question.Digest);
            return;
        }

        if (_wrong.Count >= MaximumWrong)
        {
            _wrong.Clear();
            _guesses.Clear();
        }

        _wrong.Add(question.Digest);
        _guesses[question.Source] = _guesses.GetValueOrDefault(question.Source) + 1;
    }

    private static bool IsRight(string password, string hash)
    {
        try
        {
            return BCrypt.Net.BCrypt.Verify(password, hash);
        }
        catch (Exception noHash) when (noHash is BCrypt.Net.SaltParseException or ArgumentException or FormatException or IndexOutOfRangeException)
        {
            // The stored record contains no valid hash, so no password matches.
            return false;
        }
    }

    private sealed class Question(string digest, string password, string hash, string source)
    {
        public string Digest => digest;

        public string Password => password;

        public string Hash => hash;

        /// <summary>The address and the user.</summary>
        public string Source => source;

        public TaskCompletionSource<bool> Verdict { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public int Askers { get; set; }

        public long LastAsked { get; set; }
    }
}
