namespace Coreutil.Fleetctl.Journals;

/// <summary>
/// Picks the new output from repeated reads of a job's journal, and notices gaps. Its place in the journal is the time of the last line,
/// and the number of lines with that time. A number alone would shift when a full journal drops its oldest lines.
/// </summary>
internal sealed class JobJournal
{
    private const string Overflow = "the journal of its machine has dropped lines";

    private readonly List<JournalEntry> _ofManager = [];
    private int _linesAtTime;
    private int _toSkip;
    private bool _hasGap;
    private bool _hasReplacements;

    /// <summary>The time from which the next read must begin.</summary>
    public DateTimeOffset Time { get; private set; } = DateTimeOffset.UnixEpoch;

    /// <summary>The number of lines of output so far.</summary>
    public long Lines { get; private set; }

    /// <summary>The output differs from what the command wrote, because it had a secret.</summary>
    public bool IsMasked { get; private set; }

    public IEnumerable<string> OfManager => _ofManager.Select(entry => entry.Text);

    private bool HasStart => OfManager
        .TakeWhile(text => !text.Contains("Scheduled restart job", StringComparison.Ordinal))
        .Any(text => text.StartsWith("Starting ", StringComparison.Ordinal));

    private bool HasEnd => OfManager.Any(text => text.Split(' ')[0] is "Finished" or "Started" or "Failed");

    public void BeginRead() => _toSkip = _linesAtTime;

    /// <summary>Returns true for output that no earlier read has had.</summary>
    public bool Take(JournalEntry entry)
    {
        if (entry.IsOfManager)
        {
            _hasGap |= entry.IsLoss;
            if (!_ofManager.Contains(entry))
            {
                _ofManager.Add(entry);
            }

            return false;
        }

        if (_toSkip > 0 && entry.Time <= Time)
        {
            _toSkip -= entry.Time == Time ? 1 : 0;
            return false;
        }

        _hasGap |= _toSkip > 0;
        _hasReplacements |= entry.Text.Contains('\uFFFD', StringComparison.Ordinal);
        IsMasked |= entry.IsMasked;
        _linesAtTime = entry.Time == Time ? _linesAtTime + 1 : 1;
        _toSkip = 0;
        Time = entry.Time;
        Lines++;
        return true;
    }

    /// <summary>Returns why output is missing for certain, or null.</summary>
    public string? FindLoss() => _hasGap || (Lines > 0 && HasEnd && !HasStart) ? Overflow : null;

    /// <summary>Returns why output of a command that has run may be missing, or null.</summary>
    public string? FindDoubt()
    {
        if (!HasEnd)
        {
            return "the journal of its machine lacks the end of the run";
        }

        return _hasReplacements ? "bytes that are not UTF-8 were replaced" : null;
    }
}
