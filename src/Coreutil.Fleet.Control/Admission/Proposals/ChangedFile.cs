using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Proposals;

internal static class ChangedFile
{
    /// <summary>
    /// Returns a violation that refuses a new or changed file. A stored one still starts, scales, takes a new secret and rolls back.
    /// </summary>
    public static Violation Refuse(Job job, string text)
    {
        string written = SecretPins.Remove(new(UnitText.Read(job.Unit.Text))).Serialise();
        return new($"{job.Service} {UnitText.HashOf(written)}", text, job.Name) { Weight = Weight.IfNewUnlessRollback };
    }
}
