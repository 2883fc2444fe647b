; Checks histories with Elle and Knossos; see elle.sh. The argument is a file whose lines have a
; history file, 1 if Ordeal's verdict is OK (else 0), and a name.
(require '[clojure.edn :as edn] '[clojure.java.io :as io] '[clojure.string :as str] '[jepsen.history :as history]
         '[elle.list-append :as lists] '[elle.rw-register :as registers]
         '[knossos.competition :as competition] '[knossos.model :as model])

(defn events [file]
  (with-open [in (java.io.PushbackReader. (io/reader file))]
    (vec (take-while some? (repeatedly #(edn/read {:eof nil} in))))))

(defn elle [check events]
  (:valid? (check {:consistency-models [:strict-serializable]} (history/history events))))

; Knossos models one register, so each key is checked separately.
(defn knossos [events]
  (every? (fn [[_ ops]]
            (true? (:valid? (competition/analysis (model/cas-register) (mapv #(update % :value second) ops)))))
          (group-by (comp first :value) events)))

(defn judge [events]
  (let [done (set (mapcat #(map first (:value %)) (filter #(= :txn (:f %)) events)))]
    (cond (done :append) ["Elle, lists" (elle lists/check events)]
          (seq done) ["Elle, registers" (elle registers/check events)]
          :else ["Knossos" (knossos events)])))

(let [same (for [line (str/split-lines (slurp (first *command-line-args*)))
                 :let [[file ok history] (str/split line #" " 3)
                       [by valid] (judge (events file))]]
             (do (println (str history ": ordeal " (if (= ok "1") "OK" "FAIL") ", " by " " valid))
                 ; Elle accepts some invalid register histories: it infers few version orders.
                 (or (= (= ok "1") (true? valid)) (and valid (= by "Elle, registers")))))
      agree (count (filter true? same))]
  (println agree "of" (count same) "verdicts agree")
  (shutdown-agents)
  (System/exit (if (= agree (count same)) 0 1)))
