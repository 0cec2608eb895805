using System.Globalization;

namespace Coreutil.Units.Systemd;

/// <summary>The last start of a unit. Each change makes a new object, so a caller can tell whether the start has changed.</summary>
/// <param name="job">The number of systemd's job, which is unique in a boot. 0: there is none.</param>
/// <param name="result">The result of the job.</param>
internal sealed class KnownStart(uint job, StartResult result)
{
    public uint Job => job;

    public StartResult Result => result;

    /// <summary>The end of the job was missed, and the journal does not have it either.</summary>
    public bool IsLost { get; init; }
}

/// <summary>
/// Keeps the results of start jobs. systemd tells a result once, in a signal, and then forgets a unit that is inactive. So each unit has a
/// file with its job and the result, for the next process.
/// </summary>
/// <param name="directory">The directory of these files.</param>
internal sealed class StartJobs(string directory)
{
    private const int MostRemoved = 1000;
    private readonly Lock _lock = new();
    private readonly Dictionary<string, KnownStart> _starts = new(StringComparer.Ordinal);

    // A short job can end before the caller that queued or listed it has handled the answer.
    private readonly Queue<(uint Job, StartResult Result)> _removed = new();

    // The units whose next job is systemd's own restart after a failed start.
    private readonly HashSet<string> _restarted = new(StringComparer.Ordinal);

    /// <summary>Translates the result of a job. A start that a condition has skipped is "done" too.</summary>
    public static StartResult ResultOf(string jobResult) => jobResult == "done" ? StartResult.Done : StartResult.Failed;

    public KnownStart Of(string unit)
    {
        lock (_lock)
        {
            return _starts.TryGetValue(unit, out var start) ? start : _starts[unit] = Read(unit);
        }
    }

    /// <summary>Forgets the last start of the unit.</summary>
    public void Reset(string unit)
    {
        lock (_lock)
        {
            _starts[unit] = new(0, StartResult.Pending);
            _restarted.Remove(unit);
            if (File.Exists(PathOf(unit)))
            {
                File.Delete(PathOf(unit));
            }
        }
    }

    /// <summary>Forgets a unit that is unloaded.</summary>
    public void Remove(string unit)
    {
        lock (_lock)
        {
            Reset(unit);
            _starts.Remove(unit);
        }
    }

    /// <summary>Makes this job the last start of the unit.</summary>
    /// <param name="unit">The name of the unit.</param>
    /// <param name="job">The number of the job.</param>
    /// <param name="expected">If given, nothing happens unless this is still the last start.</param>
    public void Follow(string unit, uint job, KnownStart? expected = null)
    {
        lock (_lock)
        {
            var results = _removed.Where(removed => removed.Job == job).Select(removed => removed.Result);
            Replace(unit, expected ?? Of(unit), new(job, results.FirstOrDefault(StartResult.Pending)));
        }
    }

    /// <summary>
    /// Reports an automatic restart. Its job may be too short for any list, and its signal does not say that it is a start.
    /// </summary>
    public void OnRestarted(string unit)
    {
        lock (_lock)
        {
            if (_starts.GetValueOrDefault(unit)?.Result == StartResult.Failed)
            {
                _restarted.Add(unit);
            }
        }
    }

    /// <summary>Reports the end of any job.</summary>
    public void OnRemoved(string unit, uint job, string jobResult)
    {
        lock (_lock)
        {
            if (!_starts.TryGetValue(unit, out var start))
            {
                return;
            }

            _removed.Enqueue((job, ResultOf(jobResult)));
            if (_removed.Count > MostRemoved)
            {
                _removed.Dequeue();
            }

            if (_restarted.Remove(unit) || start.Job == job)
            {
                Replace(unit, start, new(job, ResultOf(jobResult)));
            }
        }
    }

    /// <summary>Does nothing if <paramref name="expected"/> is not the last start any more.</summary>
    public void Replace(string unit, KnownStart expected, KnownStart start)
    {
        lock (_lock)
        {
            if (_starts.GetValueOrDefault(unit) != expected)
            {
                return;
            }

            _starts[unit] = start;
            try
            {
                Directory.CreateDirectory(directory);
                File.WriteAllText(PathOf(unit), string.Create(CultureInfo.InvariantCulture, $"{start.Job} {start.Result}"));
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                // A full disk must not fail a start that systemd has accepted. The next process finds no result, which is "pending".
            }
        }
    }

    private KnownStart Read(string unit)
    {
        string[] words = File.Exists(PathOf(unit)) ? File.ReadAllText(PathOf(unit)).Split(' ') : [];
        if (words is [var number, var word]
            && uint.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out uint job)
            && Enum.TryParse(word, out StartResult result))
        {
            return new(job, result);
        }

        return new(0, StartResult.Pending);
    }

    private string PathOf(string unit) => Path.Combine(directory, unit);
}
