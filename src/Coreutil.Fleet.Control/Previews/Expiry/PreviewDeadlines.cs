using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Previews.Expiry;

/// <summary>
/// Gives the end of a preview a second witness, because neither a record nor a date is enough to delete data. Not thread-safe.
/// <para>
/// A machine that sees the store go back suspends all deadlines. In case it does not run then, it notes the latest deadline of each
/// preview on its disk, and suspends an older record. It also measures the time that was left when it first saw a deadline, with a clock
/// that no change of the date affects.
/// </para>
/// </summary>
/// <param name="path">The file with a line for each preview.</param>
public sealed class PreviewDeadlines(IRegistry registry, IKeysApi keys, RegistryKeys layout, string path, TimeProvider time)
{
    /// <summary>The notes of previews that have ended or become permanent.</summary>
    private const int MostGone = 1000;

    /// <summary>A deadline that has passed unseen waits this long, in which NTP corrects a wrong date of a boot.</summary>
    private static readonly TimeSpan _probation = TimeSpan.FromHours(1);

    /// <summary>A restart of fleetd misses a deadline by less than this.</summary>
    private static readonly TimeSpan _shortAbsence = TimeSpan.FromMinutes(2);

    /// <summary>In this time each other machine has compared the records with its notes.</summary>
    private static readonly TimeSpan _objection = TimeSpan.FromSeconds(45);

    private readonly RewindWatch _rewinds = new(registry);
    private readonly Dictionary<(string Id, DateTimeOffset Deadline), (long Seen, TimeSpan Left)> _countdowns = [];
    private List<Note> _notes = [.. (SmallFile.TryReadText(path) ?? "").Split('\n').Select(Note.Parse).OfType<Note>()];
    private bool _isRewound;

    /// <summary>True if the store has gone back, and no check has suspended its deadlines yet.</summary>
    public bool IsRewound => _isRewound |= _rewinds.TakeNews();

    /// <summary>Reads the previews from the store, because a mirror may lag. Returns the applications that it has suspended.</summary>
    public async Task<string[]> CheckAsync(CancellationToken cancel)
    {
        Preview[] previews = [.. (await RegistryTree.ReadPreviewsAsync(keys, layout, cancel)).Values];
        var known = _notes.DistinctBy(note => note.Id).ToDictionary(note => note.Id, StringComparer.Ordinal);
        bool isRewound = IsRewound;
        bool hasMissed = false;
        List<string> suspended = [];
        List<Note> present = [];
        foreach (var preview in previews)
        {
            // A later note stays until the next check has seen the suspension.
            var later = known.GetValueOrDefault(preview.Id) is { } note && note.Supersedes(preview) ? note : null;
            present.Add(later ?? new(preview.Id, preview.Renewals, preview.Deadline));
            if (later is null && !(isRewound && preview is { IsActive: true, Deadline: not null }))
            {
                continue;
            }

            if (await registry.ChangePreviewAsync(preview, preview with { Deadline = null }, cancel))
            {
                suspended.Add(preview.App);
            }
            else
            {
                hasMissed = true;
            }
        }

        _isRewound = isRewound && hasMissed;
        Count(previews);
        var gone = _notes.ExceptBy(previews.Select(preview => preview.Id), note => note.Id).Select(note => Note.Gone(note.Id));
        Save([.. present, .. gone.Take(MostGone)]);
        return [.. suspended];
    }

    /// <summary>True if the last check has seen this deadline and no later one, and its time has really passed.</summary>
    public bool Confirms(Preview preview)
    {
        bool isLatest = !IsRewound && _notes.Contains(new(preview.Id, preview.Renewals, preview.Deadline));
        return isLatest && preview.Deadline is { } deadline && _countdowns.TryGetValue((preview.Id, deadline), out var countdown)
            && time.GetElapsedTime(countdown.Seen) >= countdown.Left;
    }

    private void Count(Preview[] previews)
    {
        var timed = previews.Where(preview => preview.Deadline is not null)
            .ToDictionary(preview => (preview.Id, Deadline: preview.Deadline!.Value));
        foreach (var ended in _countdowns.Keys.Except(timed.Keys).ToArray())
        {
            _countdowns.Remove(ended);
        }

        foreach (var (key, preview) in timed)
        {
            _countdowns.TryAdd(key, (time.GetTimestamp(), FindTimeLeft(preview, key.Deadline)));
        }
    }

    private TimeSpan FindTimeLeft(Preview preview, DateTimeOffset deadline)
    {
        var left = deadline - time.GetUtcNow();
        if (left < TimeSpan.Zero && left >= -_shortAbsence)
        {
            return _objection;
        }

        left = left < TimeSpan.Zero ? _probation : left;
        return left < preview.Lifetime ? left : preview.Lifetime;
    }

    /// <summary>The notes count even if the write fails, because the end of a preview may be what frees a full disk.</summary>
    private void Save(List<Note> notes)
    {
        bool hasChanged = !notes.SequenceEqual(_notes);
        _notes = notes;
        if (hasChanged)
        {
            AtomicFile.WriteAllText(path, string.Concat(notes.Select(note => $"{note}\n")));
        }
    }

    /// <param name="Deadline">Null while it is suspended.</param>
    private sealed record Note(string Id, int Renewals, DateTimeOffset? Deadline)
    {
        /// <summary>The note of a preview without a record is later than any record.</summary>
        public static Note Gone(string id) => new(id, int.MaxValue, DateTimeOffset.MaxValue);

        public static Note? Parse(string line)
        {
            if (line.Split(' ') is not [var id, var count, var date] || !int.TryParse(count, out int renewals))
            {
                return null;
            }

            bool hasDeadline = DateTimeOffset.TryParse(date, CultureInfo.InvariantCulture, DateTimeStyles.None, out var deadline);
            return new(id, renewals, hasDeadline ? deadline : null);
        }

        /// <summary>A record counts as older only if it would also end the preview earlier.</summary>
        public bool Supersedes(Preview record) =>
            record.IsActive && record.Renewals < Renewals && record.Deadline < (Deadline ?? DateTimeOffset.MaxValue);

        public override string ToString() => $"{Id} {Renewals} {Deadline?.ToString("O", CultureInfo.InvariantCulture) ?? "-"}";
    }
}
